/** Turns a service's user, privileges and kernel namespaces into the fields of a task. */
import type { ComposeService } from '../file/service.ts';
import type { Value, Warn } from '../file/value.ts';
import { compact, type Json } from './compose-object.ts';

const numericUser = /^(\d+)(?::(\d+))?$/;

/** Returns `user` if it contains a name, which only the node can resolve, from the image's /etc/passwd. */
export function namedUser({ fields }: ComposeService): string | undefined {
  const user = fields.user?.text();
  return user && !numericUser.test(user) ? user : undefined;
}

export function containerSecurity({ fields }: ComposeService, warn: Warn): Json {
  const [, uid, gid] = numericUser.exec(fields.user?.text() ?? '') ?? [];
  const capabilities = (list?: Value): string[] | undefined =>
    list?.texts().map((name) => name.toUpperCase().replace(/^CAP_/, ''));
  return compact({
    runAsUser: uid && Number(uid),
    runAsGroup: gid && Number(gid),
    readOnlyRootFilesystem: fields.read_only?.flag(),
    privileged: fields.privileged?.flag(),
    capabilities: compact({ add: capabilities(fields.cap_add), drop: capabilities(fields.cap_drop) }),
    ...Object.assign(
      {},
      ...(fields.security_opt?.list() ?? []).map((option) => securityOption(option, warn)),
    ),
  });
}

function securityOption(at: Value, warn: Warn): Json {
  const [name, value = 'true'] = at.text().split(/[:=]/);
  if (name === 'no-new-privileges') return at.with(value).flag() ? {} : { allowPrivilegeEscalation: true };
  if (name === 'seccomp' && value === 'unconfined') return { seccompProfile: { type: 'Unconfined' } };
  warn(at, 'is not supported, and has no effect');
  return {};
}

export function taskSecurity({ fields }: ComposeService, warn: Warn): Json {
  const isHost = (mode?: Value): true | undefined => {
    if (mode?.text() === 'host') return true;
    if (mode) warn(mode, 'only "host" is supported, so this has no effect');
    return undefined;
  };
  const groups = fields.group_add?.list().flatMap((group) => {
    if (/^\d+$/.test(group.text())) return [group.count()];
    warn(group, 'only numeric groups are supported, so this has no effect');
    return [];
  });
  const hostPID = isHost(fields.pid);
  return {
    hostPID,
    hostIPC: isHost(fields.ipc),
    // Implements `init: true`: in a shared process namespace, process 1 is Gantry's own, which reaps orphans.
    shareProcessNamespace: (fields.init?.flag() && !hostPID) || undefined,
    securityContext: compact({
      supplementalGroups: groups,
      sysctls: fields.sysctls?.entries().map(([name, value]) => ({ name, value: value.text() })),
    }),
  };
}
