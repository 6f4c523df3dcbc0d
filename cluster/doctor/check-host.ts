/** Runs the checks of a host. They only read, so they are safe before an installation and during operation. */
import { messageOf } from '../../lib/errors.ts';
import { checkAppArmor } from './apparmor.ts';
import { checkCgroups } from './cgroups.ts';
import { checkClock } from './clock.ts';
import { checkDisk } from './disk.ts';
import { type CheckName, type Finding, findingsOf } from './finding.ts';
import { checkFirewall } from './firewall.ts';
import type { Host } from './host.ts';
import { checkLimits } from './limits.ts';
import { checkPorts } from './ports.ts';
import { checkPrograms } from './programs.ts';
import { checkRanges } from './ranges.ts';
import { checkSelinux } from './selinux.ts';
import { checkTunnelDevice } from './tunnel-device.ts';

const checks = new Map<CheckName, (host: Host) => Promise<Finding[]>>([
  ['programs', checkPrograms],
  ['ports', checkPorts],
  ['firewall', checkFirewall],
  ['ranges', checkRanges],
  ['wireguard', checkTunnelDevice],
  ['clock', checkClock],
  ['disk', checkDisk],
  ['cgroups', checkCgroups],
  ['apparmor', checkAppArmor],
  ['selinux', checkSelinux],
  ['limits', checkLimits],
]);

export const hostCheckNames: readonly string[] = [...checks.keys()];

/** Runs all host checks. Never rejects: a check that cannot run produces a warning. */
export async function checkHost(host: Host): Promise<Finding[]> {
  const results = [...checks].map(([name, check]) =>
    check(host).catch((error: unknown) =>
      findingsOf(name).warning(
        `this check could not run: ${messageOf(error)}`,
        'check this requirement by hand',
      ),
    ),
  );
  return (await Promise.all(results)).flat();
}
