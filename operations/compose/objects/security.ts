/**
 * Turns a service's user, privileges and kernel namespaces into the fields of a task, with Docker's defaults. A
 * confinement that a task cannot have is an error, so that a service never runs with more access than its file gives.
 */
import { capabilityName, capabilityNames } from '../../../api/kinds/tasks/capabilities-and-signals.ts';
import { sysctlNamespace } from '../../../api/kinds/tasks/sysctls.ts';
import type { ComposeService } from '../file/service.ts';
import { suggestion, type Value, type Warn } from '../file/value.ts';
import { compact, type Json } from './compose-object.ts';
import type { TaskGroup } from './task-groups.ts';

const numericUser = /^(\d+)(?::(\d+))?$/;

/** The default capabilities of Docker that a task lacks. The Pod Security level `baseline` allows them. */
const dockerCapabilities = ['AUDIT_WRITE', 'MKNOD', 'SETFCAP', 'SYS_CHROOT'];

/** Returns `user` if it contains a name, which only the node can resolve, from the image's /etc/passwd. */
export function namedUser({ fields }: ComposeService): string | undefined {
  const user = fields.user?.text();
  return user && !numericUser.test(user) ? user : undefined;
}

export interface SecurityTarget {
  local: boolean;
  hostNetwork: boolean;
}

export function containerSecurity(service: ComposeService, target: SecurityTarget): Json {
  const { fields } = service;
  const [, uid, gid] = numericUser.exec(fields.user?.text() ?? '') ?? [];
  const privileged = fields.privileged?.flag();
  const capabilities = capabilitiesOf(service, target);
  const { noNewPrivileges, isUnconfined } = securityOptions(fields.security_opt);
  if (noNewPrivileges && (privileged || capabilities.add.some((name) => ['ALL', 'SYS_ADMIN'].includes(name))))
    throw noNewPrivileges.error('cannot be enforced in a container that is privileged or has SYS_ADMIN');
  return compact({
    runAsUser: uid && Number(uid),
    runAsGroup: gid && Number(gid),
    readOnlyRootFilesystem: fields.read_only?.flag(),
    privileged,
    allowPrivilegeEscalation: !noNewPrivileges,
    capabilities: privileged ? undefined : compact(capabilities),
    seccompProfile: isUnconfined.has('seccomp') ? { type: 'Unconfined' } : undefined,
    procMount: isUnconfined.has('systempaths') ? 'Unmasked' : undefined,
  });
}

function capabilitiesOf(
  { fields }: ComposeService,
  { local, hostNetwork }: SecurityTarget,
): Record<'add' | 'drop', string[]> {
  const [add, drop] = [capabilityList(fields.cap_add), capabilityList(fields.cap_drop)];
  const keeps = (name: string): boolean => !drop.includes(name) && !drop.includes('ALL');
  // In the network of a node, NET_RAW reads the traffic of other tenants, so it is a default only on a local cluster.
  const defaults = [...dockerCapabilities, ...(local && hostNetwork ? ['NET_RAW'] : [])].filter(keeps);
  // A task with its own network has NET_RAW already, and naming it would need a privileged namespace.
  const added = add.filter((name) => name !== 'NET_RAW' || hostNetwork || !keeps(name));
  return { add: [...new Set([...defaults, ...added])], drop };
}

function capabilityList(list: Value | undefined): string[] {
  return (list?.list() ?? []).map((at) => {
    const name = capabilityName(at.text().toUpperCase());
    if (name === 'ALL' || capabilityNames.includes(name)) return name;
    throw at.error(
      `${JSON.stringify(at.text())} is not a Linux capability${suggestion(name, capabilityNames)}`,
    );
  });
}

function securityOptions(list: Value | undefined): {
  noNewPrivileges: Value | undefined;
  isUnconfined: Set<string>;
} {
  let noNewPrivileges: Value | undefined;
  const isUnconfined = new Set<string>();
  for (const at of list?.list() ?? []) {
    const [name = '', value = 'true'] = at.text().split(/[:=]/);
    if (name === 'no-new-privileges') noNewPrivileges = at.with(value).flag() ? at : undefined;
    else if (['seccomp', 'systempaths', 'apparmor'].includes(name) && value === 'unconfined')
      isUnconfined.add(name);
    // Gantry applies neither AppArmor profiles nor SELinux labels, so turning them off changes nothing.
    else if (!/^(label[:=]disable|seccomp[:=]builtin)$/.test(at.text()))
      throw at.error(
        'Gantry cannot apply this option; remove it to run the service with the default confinement',
      );
  }
  return { noNewPrivileges, isUnconfined };
}

export function taskSecurity(group: TaskGroup, warn: Warn): Json {
  const [owner] = group;
  const pid = namespaceMode(group, 'pid');
  const wantsInit = group.filter(({ fields }) => fields.init?.flag());
  // In a shared process namespace, process 1 is Gantry's own, which reaps orphans as Docker's init does.
  const hasInit = pid === 'shared' || (pid === 'own' && group.length === 1 && wantsInit.length > 0);
  if (pid === 'own' && !hasInit)
    for (const { fields } of wantsInit) warn(fields.init!, 'has no effect on services that share a network');
  const hostUsers = agreed(group, 'userns_mode', (at) => at?.text() && at.oneOf(['host']));
  const runtime = agreed(group, 'runtime', (at) =>
    at?.text().replace(/^(runc|nvidia|io\.containerd\.runc\.v2)$/, ''),
  );
  return {
    hostPID: pid === 'host' || undefined,
    hostIPC: namespaceMode(group, 'ipc') === 'host' || undefined,
    // Only the node's own root can listen on the node's ports below 1024.
    hostUsers: Boolean(hostUsers) || owner.network.type === 'host' || undefined,
    shareProcessNamespace: hasInit || undefined,
    runtimeClassName: runtime,
    securityContext: compact({ sysctls: sysctlsOf(group) }),
  };
}

/** Returns the one value that all services of a task have for a key. */
export function agreed(
  [owner, ...guests]: TaskGroup,
  key: keyof ComposeService['fields'],
  read: (at: Value | undefined) => string | undefined,
): string | undefined {
  const value = read(owner.fields[key]) || undefined;
  const other = guests.find(({ fields }) => (read(fields[key]) || undefined) !== value);
  if (!other) return value;
  throw (other.fields[key] ?? owner.fields[key]!).error(
    `${owner.name} and ${other.name} share a network and run in one task, so they need the same ${key}`,
  );
}

function namespaceMode(group: TaskGroup, key: 'pid' | 'ipc'): 'own' | 'host' | 'shared' {
  const joined = group.flatMap((service) => service.joins[key] ?? []);
  for (const { at, service } of joined)
    if (!group.some(({ name }) => name === service))
      throw at.error(
        `only services in one task can share this namespace; add "network_mode: service:${service}"`,
      );
  const [first] = joined;
  if (key === 'pid' && first && joined.length < group.length - 1)
    throw first.at.error('all services that share a network must then share their processes too');
  const modes = key === 'pid' ? ['host'] : ['host', 'private', 'shareable'];
  const isHost = agreed(group, key, (at) =>
    at?.text() && !joined.some((each) => each.at === at) && at.oneOf(modes) === 'host' ? 'host' : undefined,
  );
  return isHost ? 'host' : first ? 'shared' : 'own';
}

function sysctlsOf(group: TaskGroup): Json[] {
  const values = new Map<string, string>();
  for (const [name, at] of group.flatMap(({ fields }) => fields.sysctls?.entries() ?? [])) {
    if (!sysctlNamespace(name)) throw at.error('applies to the whole machine; set it on the nodes instead');
    if ((values.get(name) ?? at.text()) !== at.text())
      throw at.error('a service in the same network sets another value');
    values.set(name, at.text());
  }
  return [...values].map(([name, value]) => ({ name, value }));
}
