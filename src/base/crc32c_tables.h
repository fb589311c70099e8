/* Exposes the table-based CRC-32C, so that it can be tested on a CPU that has
 * the instruction. Private to base. */
#ifndef CHORAD_BASE_CRC32C_TABLES_H
#define CHORAD_BASE_CRC32C_TABLES_H

#include <stddef.h>
#include <stdint.h>

/* Continues `crc` over the data, without the initial and final inversion of
 * crc32c(). */
uint32_t crc32c_tables(uint32_t crc, const uint8_t *p, size_t len);

#endif
