/* Compares URLs by the address that they name, without DNS. */
#include "chorad/base/url_compare.h"

#include "chorad/base/address.h"
#include "chorad/base/mem.h"

#include <stdlib.h>
#include <string.h>

static size_t length_without(const char *text, char last)
{
    size_t len = strlen(text);

    return len - (len > 0 && text[len - 1] == last);
}

bool url_same_host(const char *a, const char *b)
{
    char left[ADDRESS_TEXT_MAX];
    char right[ADDRESS_TEXT_MAX];
    size_t len = length_without(a, '.');

    if (address_normal(a, left, sizeof(left)) &&
        address_normal(b, right, sizeof(right)))
        return strcmp(left, right) == 0 &&
               strcmp(strchrnul(a, '%'), strchrnul(b, '%')) == 0;
    return len == length_without(b, '.') && strncasecmp(a, b, len) == 0;
}

int url_parse_loosely(struct url *url, const char *text)
{
    char *cut = mem_printf("%.*s", (int)length_without(text, '/'), text);
    int err = url_parse(url, cut, NULL);

    free(cut);
    return err;
}

bool url_same(const char *a, const char *b)
{
    struct url left = {0};
    struct url right = {0};
    bool same;

    if (strcmp(a, b) == 0)
        return true;
    same = url_parse_loosely(&left, a) == 0 &&
           url_parse_loosely(&right, b) == 0 && left.scheme == right.scheme &&
           left.port == right.port &&
           (url_is_unix(&left) ? strcmp(left.host, right.host) == 0
                               : url_same_host(left.host, right.host));
    url_close(&left);
    url_close(&right);
    return same;
}

bool url_gains_tls(const char *from, const char *to)
{
    char *secure;
    bool same;

    if (strncmp(from, "http:", 5) != 0)
        return false;
    secure = mem_printf("https:%s", from + 5);
    same = url_same(secure, to);
    free(secure);
    return same;
}

bool url_same_but_for_tls(const char *a, const char *b)
{
    return url_same(a, b) || url_gains_tls(a, b) || url_gains_tls(b, a);
}

bool url_text_has_host(const char *text, const char *host)
{
    struct url url;
    bool has_host;

    if (url_parse(&url, text, NULL) < 0)
        return false;
    has_host = strcmp(url.host, host) == 0;
    url_close(&url);
    return has_host;
}
