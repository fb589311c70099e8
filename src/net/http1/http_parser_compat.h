/* Provides the part of llhttp's interface that parser.c uses, on top of its
 * predecessor http_parser. This is for Debian 12, which has no library of
 * llhttp. The two libraries give the same names to all other members. */
#ifndef CHORAD_HTTP1_HTTP_PARSER_COMPAT_H
#define CHORAD_HTTP1_HTTP_PARSER_COMPAT_H

#include <http_parser.h>

#define F_CONTENT_LENGTH F_CONTENTLENGTH
#define llhttp_should_keep_alive http_should_keep_alive

typedef http_parser llhttp_t;
typedef http_parser_settings llhttp_settings_t;

/* http_parser takes the callbacks with each input, so it uses those of parser.c
 * directly. */
static const llhttp_settings_t parser_settings;

static inline void llhttp_init(llhttp_t *parser, enum http_parser_type type,
                               const llhttp_settings_t *settings)
{
    (void)settings;
    http_parser_init(parser, type);
}

/* http_parser always accepts any version. */
static inline void llhttp_set_lenient_version(llhttp_t *parser, int enabled)
{
    (void)parser;
    (void)enabled;
}

static inline enum http_errno llhttp_execute(llhttp_t *parser, const char *data,
                                             size_t len)
{
    (void)http_parser_execute(parser, &parser_settings, data, len);
    return HTTP_PARSER_ERRNO(parser);
}

#endif
