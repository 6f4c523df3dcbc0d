/** `gantry why --all-clusters`, and `--cluster` without an object: lists what is wrong in member clusters. */
import { listMemberProblems } from '../../operations/why/member-problems.ts';
import type { CommandContext } from '../command.ts';
import { readMembers, selectMembers } from '../fleet/read-members.ts';
import { jsonText, printWarnings } from '../output/report.ts';
import { problemsText } from './diagnosis-text.ts';

export async function whyMembers(
  { io, clock, session }: CommandContext,
  { cluster, json }: { cluster: string | undefined; json: boolean },
): Promise<number> {
  const hub = await session();
  const members = await selectMembers(hub, 'visible', cluster);
  const { items, exitCode } = await readMembers(members, io, async (member) => [
    { namespaces: member.namespaces, ...(await listMemberProblems(hub.client, member, clock.now())) },
  ]);
  for (const [name, { warnings }] of items)
    warnings.map((warning) => `member cluster "${name}": ${warning}`).forEach(printWarnings(io));
  io.out(
    json
      ? jsonText({ clusters: items.map(([name, list]) => ({ name, ...list })) })
      : items.map(([name, list]) => problemsText(list, clock.now(), `member cluster ${name}`)).join('\n'),
  );
  return exitCode;
}
