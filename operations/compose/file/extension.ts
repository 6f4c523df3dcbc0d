/** Reads `x-gantry` of a service: the settings for a cluster that the Compose specification has no keys for. */
import { isIP } from 'node:net';
import { type NotifyRule, notifyShape } from '../../../api/kinds/alerts/notify.ts';
import { notifyCauses } from '../../../api/kinds/alerts/notify-rules.ts';
import { withBehaviorDefaults } from '../../../api/kinds/autoscaling/scaling-defaults.ts';
import {
  type BackupSchedule,
  backupScheduleCauses,
  backupScheduleFields,
} from '../../../api/kinds/backups/volume-backup-schedule.ts';
import { type JobScale, scaleCauses, scaleShape } from '../../../api/kinds/jobs/job-scale.ts';
import { type ReleasePlan, releaseCauses, releaseShape } from '../../../api/kinds/jobs/staged-release.ts';
import { closedObject } from '../../../api/kinds/shapes.ts';
import { dnsSubdomainError } from '../../../api/meta/names.ts';
import { readApiValue } from './api-value.ts';
import { type Port, readPorts } from './ports.ts';
import { type Fields, suggestion, type Value } from './value.ts';

export const extensionKey = 'x-gantry';

const keys = ['hosts', 'port', 'tls', 'release', 'notify', 'priority', 'scale', 'backup'] as const;

export interface Extension {
  fields: Fields<(typeof keys)[number]>;
  ingress: IngressSettings | undefined;
  release: ReleasePlan | undefined;
  notify: NotifyRule[] | undefined;
  priority: string | undefined;
  scale: JobScale | undefined;
  backup: BackupSchedule | undefined;
}

export interface IngressSettings {
  at: Value;
  routes: Route[];
  port: Port;
  /** `auto`, or the name of a Secret. */
  tls: string | undefined;
}

export interface Route {
  at: Value;
  host: string;
  /** A path prefix. */
  path: string;
}

/** `ports` are those of the service's `ports` and `expose`. */
export function readExtension(service: Value, ports: readonly Port[]): Extension {
  for (const [key, value] of service.entries()) {
    const hint = key === extensionKey ? '' : suggestion(key, [extensionKey]);
    if (hint) throw value.error(`unknown key${hint}`);
  }
  const fields = service.get(extensionKey)?.fields(keys) ?? {};
  const { release, notify, priority, scale, backup } = fields;
  return {
    fields,
    ingress: readIngress(fields, ports),
    release: release && readApiValue(release, releaseShape, (plan) => releaseCauses(plan, '')),
    notify: notify && readApiValue(notify, notifyShape, (rules) => notifyCauses(rules, '')),
    priority: priority && readName(priority, 'the name of a priority class, such as production'),
    scale: scale && readScale(scale),
    backup: backup && readBackup(backup),
  };
}

function readIngress(
  { hosts, port, tls }: Extension['fields'],
  ports: readonly Port[],
): IngressSettings | undefined {
  const tlsName = tls && readTls(tls);
  const [chosen] = port ? readPorts(port.with([port.with(`${port.count()}`)])) : ports.filter(isTcp);
  // `port` and `tls` without hosts are valid, because an overlay file may add the hosts.
  if (!hosts || hosts.list().length === 0) return undefined;
  if (!chosen)
    throw hosts.error('the service has no TCP port; add "port: 8080" with the port that serves HTTP');
  const published = port && ports.find((each) => each.published === chosen.target);
  if (port && published && !ports.some(({ target }) => target === chosen.target))
    throw port.error(
      `expected the container's port, not the published one (did you mean ${published.target}?)`,
    );
  const routes = new Map(hosts.list().map((at) => [at.text(), readRoute(at)]));
  const declared = ports.find((each) => isTcp(each) && each.target === chosen.target);
  return { at: hosts, routes: [...routes.values()], port: declared ?? chosen, tls: tlsName };
}

const isTcp = ({ protocol }: Port): boolean => protocol === 'tcp';

function readRoute(at: Value): Route {
  const [host = '', path = '/'] = at.text().split(/(\/.*)/s);
  if (isIP(host) || dnsSubdomainError(host.replace(/^\*\./, '')) || /[\s?#]|\/\//.test(path))
    throw at.unexpected(
      'a host name in lower case without scheme or port, such as shop.example.com or shop.example.com/api',
    );
  return { at, host, path };
}

function readTls(at: Value): string {
  const expected = 'auto, or the name of a Secret with a certificate';
  if (/^(true|false|yes|no|on|off|none)$/.test(at.text())) throw at.unexpected(expected);
  return readName(at, expected);
}

function readName(at: Value, expected: string): string {
  if (dnsSubdomainError(at.text())) throw at.unexpected(expected);
  return at.text();
}

function readScale(at: Value): JobScale {
  const scale = readApiValue(at, scaleShape, ({ behavior = {}, ...rest }) =>
    scaleCauses({ ...rest, behavior: withBehaviorDefaults(behavior) }, ''),
  );
  if (scale.min === 0)
    throw at.below(['min']).error("must be at least 1, because a service's name resolves only to its tasks");
  if (scale.perReplica && typeof scale.metrics?.port !== 'number')
    throw at.error(
      'perReplica needs the number of the port that serves the metrics, as in "metrics: {port: 9090}"',
    );
  return scale;
}

function readBackup(at: Value): BackupSchedule {
  return readApiValue(at, closedObject(backupScheduleFields), (spec) => backupScheduleCauses(spec));
}
