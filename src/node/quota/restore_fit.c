/* Checks a restored store against the quota, which `chorad snapshot restore`
 * does not know. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/quota_fit.h"

int quota_admit_restored(const struct domain *domain, const char *data_dir,
                         struct errmsg *msg)
{
    struct data_path path = data_path(data_dir, DATA_RESTORED);
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};
    int err;

    fit.store_bytes = store_size(domain->store).total;
    fit.etcd_bytes = data_read_number(path.text);
    fit.from_chorad = fit.etcd_bytes == 0;
    fit.has_alarm = alarms_active(domain->alarms, ALARM_NOSPACE);
    err = quota_fit_check(&fit, msg);
    return err < 0 ? err : file_remove_tree(path.text, msg);
}
