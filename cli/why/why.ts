/** `gantry why`: explains the state of any object, or lists what is wrong in the cluster. */
import { localShellWord } from '../../lib/platform.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { parseReference } from '../../operations/objects/task-name.ts';
import { inSequence } from '../../operations/why/causes/remedies.ts';
import { diagnoseInDetail } from '../../operations/why/diagnose.ts';
import { diagnosisJson, type Remedy } from '../../operations/why/diagnosis.ts';
import { listProblems } from '../../operations/why/problems.ts';
import type { CommandFunction } from '../command.ts';
import { memberSession } from '../fleet/member-session.ts';
import { type MemberOptions, selectsMembers } from '../fleet/read-members.ts';
import { jsonText, printWarnings, wantsJson } from '../output/report.ts';
import type { GlobalOptions, Session } from '../session.ts';
import { whyConnection } from './connection.ts';
import { diagnosisText, problemsText } from './diagnosis-text.ts';
import { whyMembers } from './members.ts';

export interface WhyOptions extends GlobalOptions, MemberOptions {
  output?: string;
  profile?: string;
}

/** The exit code is 0 whenever the command has an answer, even if the answer is that something is broken. */
export const why: CommandFunction<WhyOptions> = async (context, args, options) => {
  const json = wantsJson(options.output);
  if (selectsMembers(options) && args.length === 0)
    return whyMembers(context, { cluster: options.cluster, json });
  if (options.allClusters)
    throw new UsageError(
      '--all-clusters lists all problems; to explain one object, name its member with --cluster',
    );
  const { io, clock } = context;
  const session = await inCluster(await context.session(), options);
  const { client, namespace, namespaceFlag = '', discovery } = session;
  const [first, ...parties] = args;
  if (first === undefined) {
    const list = await listProblems({
      client,
      clock,
      namespace: namespaceFlag ? namespace : undefined,
      ownNamespace: namespace,
    });
    for (const problem of list.problems) problem.remedies = inSameCluster(problem.remedies, options);
    list.warnings.forEach(printWarnings(io));
    io.out(json ? jsonText(list) : problemsText(list, clock.now()));
  } else if (first === 'connection' && parties.length > 0) {
    io.out(await whyConnection(parties, { session, json }));
  } else {
    // Join the arguments with a slash, so that `task NAME` is parsed like `task/NAME`.
    const reference = await parseReference(args.join('/'), discovery);
    const request = {
      client,
      clock,
      discovery,
      namespace,
      namespaceFlag,
      profile: options.profile,
      withPlacement: json,
    };
    const { diagnosis, details } = await diagnoseInDetail(reference, request);
    diagnosis.remedies = inSameCluster(diagnosis.remedies, options);
    if (options.cluster !== undefined && diagnosis.warnings.length > 0)
      diagnosis.warnings.push(
        `the hub serves only part of a member's data to any user; for a complete answer, ask ${options.cluster} directly`,
      );
    diagnosis.warnings.forEach(printWarnings(io));
    io.out(json ? diagnosisJson(diagnosis) : diagnosisText(diagnosis, details, clock.now()));
  }
  return 0;
};

async function inCluster(hub: Session, { cluster }: WhyOptions): Promise<Session> {
  if (cluster === undefined) return hub;
  const session = await memberSession(hub, cluster);
  if (session.member.type === 'Kubernetes')
    throw new UsageError(
      `member cluster ${cluster} runs Kubernetes; ask about the job at the hub, without --cluster`,
    );
  return session;
}

/** Appends the flags that selected the cluster to each suggested command, so that it cannot act on another cluster. */
function inSameCluster(
  remedies: readonly Remedy[],
  { kubeconfig, context, name, cluster }: WhyOptions,
): Remedy[] {
  // Suggest no commands for an object in a member cluster, because they would act on the hub.
  if (cluster !== undefined) return [];
  const flags = Object.entries({ kubeconfig, context, name }).map(([flag, value]) =>
    value ? ` --${flag} ${localShellWord(value)}` : '',
  );
  return remedies.map(({ description, command, steps = [command] }) =>
    inSequence(steps.map((step) => ({ description, command: step + flags.join('') }))),
  );
}
