/** Lists what is wrong in a member cluster, from the objects that its hub may read. */
import { readableResources } from '../../api/kinds/fleet/member-permissions.ts';
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { Job, Node } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { memberClient } from '../fleet/member-client.ts';
import type { Kind } from './object-graph.ts';
import { findProblems, type Problem, problemKinds } from './problems.ts';
import { ObjectReader } from './read-objects.ts';

/** Covers the member's nodes and `member.namespaces`. Suggests no commands, because they would act on the hub. */
export async function listMemberProblems(
  hub: Client,
  member: MemberSummary,
  nowMs: number,
): Promise<{ problems: Problem[]; warnings: string[] }> {
  const client = memberClient(hub, member.name);
  const kinds = problemKinds.filter(
    ({ group, plural }) =>
      readableResources.get(group)?.includes(plural) && (member.type === 'Gantry' || group !== Job.group),
  );
  const nodes = new ObjectReader(client, undefined);
  await nodes.read([Node]);
  const namespaces = member.namespaces.map((namespace) => new ObjectReader(client, namespace));
  for (const reader of namespaces) await reader.read(kinds);

  const isRead = (kind: Kind): boolean =>
    (kind.namespaced ? namespaces : [nodes]).every((reader) => reader.kinds.includes(kind));
  const readers = [nodes, ...namespaces];
  const problems = findProblems(
    readers.flatMap(({ objects }) => objects),
    nowMs,
    problemKinds.filter((kind) => !isRead(kind)),
  );
  return {
    problems: problems.map((problem) => ({ ...problem, remedies: [] })),
    warnings: [...new Set(readers.flatMap(({ warnings }) => warnings))],
  };
}
