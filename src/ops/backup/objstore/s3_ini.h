/* Looks up settings in the text of an AWS credentials or config file. Pure.
 *
 *     [default]                  also [profile NAME]; in a credentials file also [NAME]
 *     region = eu-west-1         or "region: eu-west-1"; case does not matter in a name
 *     [services NAME]
 *     s3 =
 *       endpoint_url = ...       a nested setting, named "s3.endpoint_url"
 *
 * Beyond that format, lines before the first section belong to every profile, and a line
 * can have "export", quotes and a comment. So a file of AWS_* keys works too. */
#ifndef CHORAD_OBJSTORE_S3_INI_H
#define CHORAD_OBJSTORE_S3_INI_H

#include "chorad/base/mem.h"

struct s3_ini {
    struct bytes text; /* ends at a NUL byte, if it has one */
    bool is_config;
};

/* Returns the last value of `name` in the section [`kind` `section`], in memory that the
 * caller frees, or NULL if it is missing or empty. With a `name` of NULL, the result is
 * not NULL if the section exists. */
char *s3_ini_get(struct s3_ini ini, const char *kind, const char *section,
                 const char *name);

/* Returns a copy without the surrounding white space, or NULL if nothing remains. */
char *s3_trimmed(struct bytes text);

#endif
