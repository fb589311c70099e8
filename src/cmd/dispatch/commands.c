/* Lists all commands. Each is defined in its own folder, with its flags and its help. */
#include "internal.h"

#include "cmd/app.h"
#include "cmd/backup.h"
#include "cmd/backup_now.h"
#include "cmd/certs.h"
#include "cmd/chart.h"
#include "cmd/check.h"
#include "cmd/cluster.h"
#include "cmd/cluster/restore.h"
#include "cmd/cluster/rotate.h"
#include "cmd/cluster/set.h"
#include "cmd/defrag.h"
#include "cmd/doctor.h"
#include "cmd/export.h"
#include "cmd/hashkv.h"
#include "cmd/history.h"
#include "cmd/recover.h"
#include "cmd/restore_commands.h"
#include "cmd/snapshot.h"
#include "cmd/space.h"
#include "cmd/undo.h"

#include <string.h>

const struct command *const tool_commands[] = {
    &cluster_init_command,
    &cluster_invite_command,
    &cluster_invitations_command,
    &cluster_revoke_command,
    &cluster_join_command,
    &cluster_remove_command,
    &cluster_set_command,
    &cluster_rotate_ca_command,
    &cluster_set_address_command,
    &cluster_restore_command,
    &chart_resize_command,
    &chart_check_upgrade_command,
    &chart_start_command,
    &chart_enable_auth_command,
    &snapshot_status_command,
    &snapshot_restore_command,
    &backup_list_command,
    &backup_verify_command,
    &backup_restore_command,
    &backup_prune_command,
    &backup_now_command,
    &hashkv_command,
    &check_command,
    &defrag_command,
    &export_command,
    &recover_inspect_command,
    &recover_plan_command,
    &recover_apply_command,
    &history_command,
    &undo_command,
    &doctor_command,
    &space_limit_command,
    &space_usage_command,
    &app_add_command,
    &app_list_command,
    &app_renew_command,
    &app_revoke_command,
    &app_remove_command,
    &certs_renew_command,
    &certs_client_command,
    &certs_command,
    &completion_command,
    &version_command,
    &help_command,
};
const size_t tool_command_count =
    sizeof(tool_commands) / sizeof(tool_commands[0]);

const char *command_second_word(const struct command *command)
{
    const char *blank = strchr(command->name, ' ');

    return blank != NULL ? blank + 1 : NULL;
}

static bool find_any_flag(struct bytes name, char letter, struct flag *out)
{
    for (size_t i = 0; i < tool_command_count; i++) {
        struct flag_table flags;

        flags_expand(tool_commands[i]->flags, &flags);
        for (size_t row = 0; row < flags.count; row++) {
            *out = flags.rows[row];
            if (letter != 0 ? out->letter == letter
                            : bytes_cmp(name, bytes_of_string(out->name)) == 0)
                return true;
        }
    }
    return false;
}

bool commands_find_flag(const char *name, size_t len, struct flag *out)
{
    return find_any_flag(bytes_of(name, len), 0, out);
}

bool commands_find_letter(char letter, struct flag *out)
{
    return find_any_flag(bytes_of_string(""), letter, out);
}
