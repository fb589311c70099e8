/* Defines etcdctl's connection flags, and --dir of a command that connects. */
#include "cmd/connection.h"

const struct flag own_member_flag[] = {
    {"dir", FLAG_IN(connection_options, dir), "DIR", NULL,
     "Connect as an administrator to the managed member that was set up with\n"
     "this --dir. The member in /etc/chorad needs no flag if no endpoints or\n"
     "TLS settings are given."},
    FLAGS_END,
};

const struct flag connection_flags[] = {
    {"endpoints", FLAG_IN(connection_options, endpoints), "URL,...",
     TOOL_DEFAULT_ENDPOINT,
     "Client URLs of the cluster. This flag and the following ones default to\n"
     "etcdctl's variables, such as ETCDCTL_ENDPOINTS, and then to the "
     "member's\n"
     "settings.",
     .variable = "ETCDCTL_ENDPOINTS"},
    {"discovery-srv", FLAG_IN(connection_options, discovery_srv), "DOMAIN",
     NULL, "Take the endpoints from the domain's SRV records.",
     .variable = "ETCDCTL_DISCOVERY_SRV"},
    {"discovery-srv-name", FLAG_IN(connection_options, discovery_srv_name),
     "NAME", NULL, "Suffix of the service in those records.",
     .variable = "ETCDCTL_DISCOVERY_SRV_NAME"},
    {"cacert", FLAG_IN(connection_options, cacert), "FILE", NULL,
     "CA certificates that verify the servers.", .variable = "ETCDCTL_CACERT"},
    {"cert", FLAG_IN(connection_options, cert), "FILE", NULL,
     "Client certificate.", .variable = "ETCDCTL_CERT"},
    {"key", FLAG_IN(connection_options, key), "FILE", NULL,
     "Private key of the client certificate.", .variable = "ETCDCTL_KEY"},
    {"insecure-skip-tls-verify",
     FLAG_IN(connection_options, insecure_skip_tls_verify), NULL, NULL,
     "Accept any server certificate.",
     .variable = "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"},
    {"user", FLAG_IN(connection_options, user), "NAME[:PASSWORD]", NULL,
     "User name. Without a password, the command prompts for it.",
     .variable = "ETCDCTL_USER"},
    {"password", FLAG_IN(connection_options, password), "PASSWORD", NULL,
     "Password. With this flag, --user is only the name.",
     .variable = "ETCDCTL_PASSWORD"},
    {"dial-timeout", FLAG_IN(connection_options, dial_timeout), "DURATION",
     "2s", "Timeout of one connection attempt.",
     .variable = "ETCDCTL_DIAL_TIMEOUT"},
    {"command-timeout", FLAG_IN(connection_options, command_timeout),
     "DURATION", "5s", "Timeout of one request, including its retries.",
     .variable = "ETCDCTL_COMMAND_TIMEOUT"},
    FLAGS_END,
};
