/* Removes the invisible characters that editors and pasting leave around text: white
 * space, byte order marks, no-break spaces and zero-width spaces. Pure. */
#ifndef CHORAD_BASE_TRIM_H
#define CHORAD_BASE_TRIM_H

#include "chorad/base/mem.h"

/* Returns the part of `text` between them. */
struct bytes trim_text(struct bytes text);

/* Trims each line in place and keeps the line feeds. Data that is not UTF-8 is binary,
 * and stays as it is. */
void trim_lines(struct buf *text);

#endif
