/** Builds the configuration files and keys that Ceph's daemons read. */
import { randomBytes } from 'node:crypto';
import type { Monitor, SharedSettings } from '../../../api/kinds/storage/shared-storage.ts';

export const fileSystem = 'shared';
export const pools = { metadata: 'shared-metadata', data: 'shared-data' };

/** The modules to disable. A Ceph manager otherwise loads every installed module, even those that are turned off. */
const unusedModules =
  'alerts diskprediction_local influx insights iostat localpool mirroring nfs osd_perf_query osd_support restful selftest snap_schedule stats telegraf test_orchestrator zabbix';

export function monitorAddress({ address }: Monitor): string {
  return `${address.includes(':') ? `[${address}]` : address}:3300`;
}

/** Returns the data of the ConfigMap: the settings, and the files that follow from them. */
export function configData(settings: SharedSettings): Record<string, string> {
  const members = settings.monitors.map((monitor) => `--addv ${monitor.id} [v2:${monitorAddress(monitor)}]`);
  return {
    settings: JSON.stringify(settings),
    'ceph.conf': cephConf(settings),
    ...(settings.isNew ? { 'first-monitors': members.join(' ') } : {}),
  };
}

function cephConf({ fsid, monitors }: SharedSettings): string {
  const isIpv6 = monitors.some(({ address }) => address.includes(':'));
  return `[global]
fsid = ${fsid}
mon_host = ${monitors.map((monitor) => `[v2:${monitorAddress(monitor)}]`).join(',')}
ms_bind_ipv4 = ${!isIpv6}
ms_bind_ipv6 = ${isIpv6}

# A task on the host network can reach every daemon and may see its traffic.
ms_bind_msgr1 = false
ms_cluster_mode = secure
ms_service_mode = secure
ms_client_mode = secure
ms_mon_cluster_mode = secure
ms_mon_service_mode = secure
ms_mon_client_mode = secure
auth_allow_insecure_global_id_reclaim = false

# An evicted mount may still have writes to send when its node returns. By default, Ceph accepts them after an hour.
mon_osd_blocklist_default_expire = 31536000

run_dir = /tmp
crash_dir = /tmp
log_to_file = false
mon_cluster_log_to_file = false

# By default, a daemon formats debug messages for every request, and prints them only if it crashes.
debug_osd = 1/1
debug_bluestore = 1/1
debug_bluefs = 1/1
debug_bdev = 1/1
debug_mds = 1/1

# The daemons share their nodes with other tasks.
osd_memory_target = 1073741824
mds_cache_memory_limit = 536870912
mon_data_avail_warn = 10
mgr_initial_modules =
mgr_disabled_modules = ${unusedModules}

# A lost node can take a monitor, the metadata server and some clients with it. These waits then add up.
mon_client_ping_interval = 3
mon_client_ping_timeout = 10
mds_beacon_mon_down_grace = 20
mds_reconnect_timeout = 20

# Most virtual disks claim to rotate, and Ceph would then rebuild only ten objects per second.
osd_recovery_sleep_hdd = 0.01
`;
}

/** Returns a random key in Ceph's format: type (1 is AES), creation time, length and secret. */
export function newKey(): string {
  const header = Buffer.alloc(12);
  header.writeUInt16LE(1, 0);
  header.writeUInt16LE(16, 10);
  return Buffer.concat([header, randomBytes(16)]).toString('base64');
}

/**
 * Generates the keyrings. Only the monitors' nodes get `admin`. `join` lets a node add its disk to the cluster.
 * `admin` also contains the `join` key, so that new monitors accept that key.
 */
export function newKeyrings(): { admin: string; join: string } {
  const entry = (name: string, caps: Record<string, string>): string =>
    [
      `[${name}]`,
      `key = ${newKey()}`,
      ...Object.entries(caps).map(([service, cap]) => `caps ${service} = "${cap}"`),
      '',
    ].join('\n');
  const all = 'allow *';
  const join = entry('client.bootstrap-osd', { mon: 'allow profile bootstrap-osd' });
  const admin = entry('client.admin', { mon: all, mgr: all, osd: all, mds: all });
  return { admin: entry('mon.', { mon: all }) + admin + join, join };
}
