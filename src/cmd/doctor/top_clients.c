/* Asks each member which users and addresses hold the most, whom it has refused, and which
 * roles it misses. */
#include "probe.h"

#include "chorad/base/quote.h"
#include "chorad_clients.pb-c.h"

static struct doctor_client client_of(const Chorad__ClientUsage *usage,
                                      struct arena *arena)
{
    struct bytes name = bytes_of(usage->name.data, usage->name.len);

    return (struct doctor_client){
        .name = quote_escape_text(arena, name),
        .is_user = usage->is_user,
        .counts = {[CLIENT_CONNECTIONS] = (double)usage->connections,
                   [CLIENT_WATCHERS] = (double)usage->watchers,
                   [CLIENT_KEEP_ALIVES] = (double)usage->keep_alive_streams,
                   [CLIENT_GRANTS] = (double)usage->lease_grants,
                   [CLIENT_LONG_GRANTS] = (double)usage->long_lease_grants,
                   [CLIENT_LARGE_TXN_BYTES] = (double)usage->large_txn_bytes,
                   [CLIENT_FAILED_TXN_BYTES] =
                       (double)usage->failed_txn_bytes}};
}

static const char *noted_text(ProtobufCBinaryData text, struct arena *arena)
{
    return quote_escape_text(arena, bytes_of(text.data, text.len));
}

/* The rule ignores a reason that only a later release knows. */
static void add_access_notes(struct doctor_clients *clients,
                             const Chorad__AccessNotes *notes,
                             struct arena *arena)
{
    struct doctor_refusal *rows;

    clients->lacks_notes = notes == NULL;
    if (notes == NULL)
        return;
    rows = arena_alloc(arena, (notes->n_refusals + 1) * sizeof(*rows));
    for (size_t i = 0; i < notes->n_refusals; i++) {
        const Chorad__Refusal *row = notes->refusals[i];

        rows[i] = (struct doctor_refusal){
            (enum refusal_reason)row->reason, noted_text(row->user, arena),
            noted_text(row->address, arena), (double)row->count,
            (double)row->age_seconds};
    }
    clients->refusals = rows;
    clients->refusal_count = notes->n_refusals;
    if (notes->deleted_roles.len > 0)
        clients->deleted_roles =
            bytes_of(arena_dup(arena, notes->deleted_roles.data,
                               notes->deleted_roles.len),
                     notes->deleted_roles.len);
}

static struct doctor_clients clients_of(const Chorad__TopClientsResponse *top,
                                        struct arena *arena)
{
    size_t count = top->n_clients < DOCTOR_CLIENTS_MAX ? top->n_clients
                                                       : DOCTOR_CLIENTS_MAX;
    struct doctor_client *entries =
        arena_alloc(arena, (count + 1) * sizeof(*entries));

    for (size_t i = 0; i < count; i++)
        entries[i] = client_of(top->clients[i], arena);
    return (struct doctor_clients){
        .entries = entries,
        .count = count,
        .connections = (double)top->connections,
        .connection_limit = (double)top->connection_limit,
        .keyless_leases = (double)top->leases_without_keys,
        .long_keyless_leases = (double)top->long_leases_without_keys};
}

static void ask_top_clients(struct collector *c, struct probe *probe)
{
    Chorad__TopClientsRequest request = CHORAD__TOP_CLIENTS_REQUEST__INIT;
    const struct client_call call = {
        .method = "/chorad.Clients/Top",
        .request = &request.base,
        .response_type = &chorad__top_clients_response__descriptor};
    struct doctor_clients *clients = &probe->member->clients;
    const Chorad__TopClientsResponse *top;
    ProtobufCMessage *response = NULL;
    int err = probe->member->runs_etcd ? ERR_UNSUPPORTED
                                       : probe_call(c, probe, call, &response);

    if (err == ERR_UNSUPPORTED)
        clients->skipped = "the member's release does not report its clients";
    else if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        clients->skipped = "only a user with the root role may see the clients";
    else if (err < 0)
        clients->error = doctor_text_of(probe->msg.text);
    if (err < 0)
        return;
    top = (const Chorad__TopClientsResponse *)response;
    *clients = clients_of(top, c->lists);
    add_access_notes(clients, top->access, c->lists);
}

/* A learner refuses the call, and a member without a leader refuses the login. */
void probe_top_clients(struct collector *c)
{
    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++)
        if (p->member != NULL && p->status->leader != 0 &&
            !p->status->islearner)
            ask_top_clients(c, p);
}
