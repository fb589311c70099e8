/* Declares blocking queries to the system's resolver. Any thread may call
 * them. */
#ifndef CHORAD_PEER_DNS_H
#define CHORAD_PEER_DNS_H

#include "chorad/tls.h"

enum dns_kind {
    DNS_ADDRESSES, /* the numeric addresses of a host name */
    DNS_NAMES,     /* the host names of a numeric address */
};

enum dns_status {
    DNS_FOUND,
    DNS_NOT_FOUND, /* the resolver responded that there is no such record */
    DNS_FAILED,    /* it timed out or failed, so the record may still exist */
};

/* Appends the records to `out`, which the caller frees with dns_records_free. */
enum dns_status dns_query(enum dns_kind kind, const char *subject,
                          struct tls_list *out);

/* dns_query for DNS_NAMES. */
enum dns_status dns_find_names(const char *address, struct tls_list *out);

/* Appends a copy of the text. */
void dns_records_add(struct tls_list *records, const char *text);
/* Leaves an empty list. */
void dns_records_free(struct tls_list *records);

#endif
