/* Runs clients of the services. Each is a task that makes one call at a time, to any
 * member, and checks the response before it continues. */
#ifndef SIM_SERVICES_API_CLIENT_H
#define SIM_SERVICES_API_CLIENT_H

#include "api_call.h"

/* A user's password is its name. Clients of the same user share the token. */
struct login {
    char *user;
    const char *token;
    bool needs_token; /* a login has begun, and none has succeeded since */
};
extern struct login login_root;
extern struct login login_app; /* may use all keys from "k" on */

struct api_client {
    struct login *login;
    struct server *server; /* for all its calls; NULL: a random one for each */
    struct api_call *call; /* the latest */
    bool is_slow;          /* stalls some calls while faults are injected */
    bool watches;          /* continues in API_QUIET */
    bool has_stopped;
    void (*step)(struct api_client *client);
    void *state; /* for `step` */
    struct api_client *next;
};

enum api_phase {
    API_FAULTS,
    API_CALM,  /* clients neither stall nor give up */
    API_QUIET, /* only watches are opened */
    API_OVER,
};
extern enum api_phase api_phase;

/* Starts a client that calls `step` again and again. */
struct api_client *api_client_start(struct login *login,
                                    void (*step)(struct api_client *client));
/* Sleeps for a random time with this mean. */
void api_client_think(uint64_t mean_ns);

/* Opens client->call. Never returns if the phase forbids the call. The phases do not
 * restrict a client that has its own server, unless it watches. */
struct api_call *api_client_open(struct api_client *client, const char *method);
/* Returns the next response of client->call, or NULL once that has ended. */
void *api_client_receive(struct api_client *client);
/* Makes a unary call. Returns NULL after an error, which is in client->call->err. */
void *api_client_call(struct api_client *client, const char *method,
                      void *request);
/* Returns 0 if it has got a new token. */
int api_client_log_in(struct api_client *client);

/* Returns NULL, or a description of a client that has not stopped yet. */
const char *api_client_unsettled(void);

#endif
