/* Formats socket addresses as text. */
#ifndef CHORAD_BASE_ADDRESS_H
#define CHORAD_BASE_ADDRESS_H

#include <stddef.h>
#include <sys/socket.h>

/* Buffer size for the longest text, including its NUL. */
#define ADDRESS_TEXT_MAX 64

/* Writes "10.0.0.1:2379", "[fe80::1]:2379", or "@" for a non-IP socket. An
 * IPv4-mapped IPv6 address is written as IPv4, as in Go. Returns `out`. */
const char *address_text(const struct sockaddr_storage *address, char *out,
                         size_t size);

#endif
