/** Finds the kernel settings with which a distribution denies namespaces to ordinary users. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrUndefined } from '../../lib/errors.ts';

/** Ubuntu 24.04 turns the first one on. */
const restrictions = [
  { name: 'kernel.apparmor_restrict_unprivileged_userns', forbids: '1', allows: '0' },
  { name: 'kernel.unprivileged_userns_clone', forbids: '0', allows: '1' },
  { name: 'user.max_user_namespaces', forbids: '0', allows: '15000' },
  { name: 'user.max_net_namespaces', forbids: '0', allows: '15000' },
  { name: 'user.max_mnt_namespaces', forbids: '0', allows: '15000' },
];

/** Returns a message for each restriction in effect, with the command that lifts it. `unshare` reports only a code. */
export function namespaceRestrictions(directory = '/proc/sys'): string[] {
  const settingOf = (name: string): string | undefined =>
    tryOrUndefined(() => readFileSync(join(directory, ...name.split('.')), 'utf8').trim());
  return restrictions
    .filter(({ name, forbids }) => settingOf(name) === forbids)
    .map(
      ({ name, allows }) =>
        `the kernel restricts namespaces; run: echo ${name}=${allows} | sudo tee -a /etc/sysctl.d/90-gantry.conf && sudo sysctl --system`,
    );
}
