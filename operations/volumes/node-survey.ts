/** Asks the nodes whether they hold the data of the volumes that a restore would put back. Changes nothing. */
import { Node } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { type HeldVolumes, heldVolumesPath, type RestoredVolume } from '../../api/meta/restore-report.ts';
import type { Client } from '../../client/client.ts';
import { objectPath } from '../../client/resource-path.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';

export interface NodeSurvey {
  /** The paths of the volumes on each node that has answered, by node name. */
  paths: Map<string, Set<string>>;
  /** Why each of the other nodes has not answered. */
  problems: string[];
}

const deadlineMs = 10_000;

export async function surveyNodes(client: Client, volumes: readonly RestoredVolume[]): Promise<NodeSurvey> {
  const survey: NodeSurvey = { paths: new Map(), problems: [] };
  if (volumes.length === 0) return survey;
  const nodes = new Map((await client.list(Node)).items.map((node) => [node.metadata.name, node]));
  const ask = async (name: string): Promise<void> => {
    const node = nodes.get(name);
    if (!node) throw new Error('it is not in the cluster');
    if (!isConditionTrue(node.status.conditions, 'Ready')) throw new Error('it is not ready');
    const path = `${objectPath(Node, { name }, 'proxy')}${heldVolumesPath}`;
    const { paths } = (await client.raw(path, { deadlineMs })) as HeldVolumes;
    survey.paths.set(name, new Set(paths));
  };
  const limit = new InFlightLimit(32);
  await Promise.all(
    [...new Set(volumes.map(({ node }) => node))].map((name) =>
      limit
        .run(() => ask(name))
        .catch((error: unknown) => survey.problems.push(`node ${name}: ${messageOf(error)}`)),
    ),
  );
  survey.problems.sort();
  return survey;
}
