/** Runs the host checks of `gantry doctor` before `gantry server` or `gantry join` changes the machine. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { checkHost, hostCheckNames } from '../doctor/check-host.ts';
import type { Finding } from '../doctor/finding.ts';
import { packagesOf } from './machine-components.ts';
import type { MachineContext } from './machine-context.ts';
import type { MachineFlags } from './machine-flags.ts';
import { type MachineRecord, readMachine } from './machine-home.ts';

const flag = '--ignore-preflight-errors';

export interface Preflight {
  machine: MachineRecord;
  flags: Pick<MachineFlags, 'ignorePreflightErrors'>;
  /** The API server through which the machine joins. */
  apiServer?: ClusterConfig | undefined;
}

/**
 * Checks the host, and installs the system packages that it lacks. Prints the warnings, and throws ApiError
 * Conflict for failures that the user does not ignore.
 */
export async function prepareHost(
  { machine, flags, apiServer }: Preflight,
  { home, clock, isRoot, userPath, installPackages, warnOnce }: MachineContext,
): Promise<void> {
  const ignored = ignoredChecks(flags.ignorePreflightErrors);
  const known = await readMachine(home);
  const check = async (): Promise<void> => {
    const findings = await checkHost({
      home,
      clock,
      userPath,
      machine,
      known,
      apiServer,
      runsAsRoot: isRoot,
    });
    for (const text of enforce(findings, { ignored, isInstalled: known !== undefined })) warnOnce(text);
  };
  await check();
  // Check again after an installation, because the distribution may have supplied versions that are too old.
  if (await installPackages(packagesOf(machine))) await check();
}

/** Parses the flag's value. Throws ApiError BadRequest if it names an unknown check. */
export function ignoredChecks(text = ''): readonly string[] {
  const names = text.split(',').flatMap((name) => name.trim() || []);
  const unknown = names.find((name) => name !== 'all' && !hostCheckNames.includes(name));
  if (unknown === undefined) return names.includes('all') ? hostCheckNames : names;
  throw new ApiError(
    'BadRequest',
    `${flag}: there is no check ${JSON.stringify(unknown)}; use all, or some of ${hostCheckNames.join(', ')}`,
  );
}

/** Returns the texts of the warnings. Throws ApiError Conflict if a failure must stop the command. */
export function enforce(
  findings: readonly Finding[],
  { ignored, isInstalled }: { ignored: readonly string[]; isInstalled: boolean },
): string[] {
  const textOf = ({ check, message, advice }: Finding): string => `[${check}] ${message}; ${advice}`;
  // On an installed machine, only a port conflict stops the command, because users run it again to repair the
  // machine.
  const stopping = findings.filter(
    ({ check, status }) =>
      status === 'failure' && !ignored.includes(check) && (!isInstalled || check === 'ports'),
  );
  if (stopping.length === 0) return findings.filter(({ status }) => status !== 'ok').map(textOf);
  const names = [...new Set([...ignored, ...stopping.map(({ check }) => check)])].join(',');
  throw new ApiError(
    'Conflict',
    [
      'this machine failed the preflight checks:',
      ...stopping.map((finding) => `  ${textOf(finding)}`),
      `To continue anyway, add ${flag} ${names}`,
    ].join('\n'),
  );
}
