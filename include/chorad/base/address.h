/* Converts IP and socket addresses to and from text. */
#ifndef CHORAD_BASE_ADDRESS_H
#define CHORAD_BASE_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

/* Buffer size for the longest text, including its NUL. */
#define ADDRESS_TEXT_MAX 64

/* Writes "10.0.0.1:2379", "[fe80::1]:2379", or "@" for a non-IP socket. An
 * IPv4-mapped IPv6 address is written as IPv4, as in Go. Returns `out`. */
const char *address_text(const struct sockaddr_storage *address, char *out,
                         size_t size);

/* Writes the canonical form of an IP address, without its zone. An IPv4-mapped
 * address is written as IPv4, as in Go. Returns false if `text` is no IP address. */
bool address_normal(const char *text, char *out, size_t size);

/* Returns the interface index for the zone of "fe80::1%eth0" or "fe80::1%2", or 0
 * if there is no zone or no such interface. */
uint32_t address_scope(const char *text);

#endif
