/** `gantry doctor`: prints the findings for this machine and the cluster, and fails if any is a failure. */
import { type Diagnosis, type DoctorFlags, diagnose } from '../../cluster/doctor/commands.ts';
import type { Finding } from '../../cluster/doctor/finding.ts';
import { counted } from '../../lib/plural.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { CommandFunction } from '../command.ts';
import { jsonText, wantsJson } from '../output/report.ts';
import { clientVersion } from '../version.ts';

export const doctor: CommandFunction<DoctorFlags & { output?: string }> = async (context, _args, flags) => {
  const isJson = wantsJson(flags.output);
  const { name, ...doctorFlags } = flags;
  const diagnosis = await diagnose(doctorFlags, {
    clock: context.clock,
    userPath: context.env['PATH'] ?? '',
    clientVersion,
    connect: () => context.session(),
    isClusterNamed: (flags.context ?? name) !== undefined,
  });
  const all = [...(diagnosis.host ?? []), ...(diagnosis.cluster ?? [])];
  const [failures = 0, warnings = 0] = ['failure', 'warning'].map(
    (wanted) => all.filter(({ status }) => status === wanted).length,
  );
  if (isJson) context.io.out(jsonText({ failures, warnings, ...diagnosis }));
  else
    context.io.out(
      `${tables(diagnosis, flags)}${counted(failures, 'failure')}, ${counted(warnings, 'warning')}\n`,
    );
  return failures > 0 ? 1 : 0;
};

function tables({ host, cluster }: Diagnosis, { only }: DoctorFlags): string {
  const skipped = only ? '' : 'No cluster was checked, because the kubeconfig has no current context.\n';
  return `${host ? table('HOST', host) : ''}${cluster ? table('CLUSTER', cluster) : skipped}`;
}

function table(title: string, findings: readonly Finding[]): string {
  const rows = findings.flatMap(({ check, status, message, advice }) => [
    [check, status === 'failure' ? 'FAILURE' : status, message],
    ...(advice === undefined ? [] : [['', '', `fix: ${advice}`]]),
  ]);
  return `${formatTable([[title, 'STATUS', ''], ...rows])}\n`;
}
