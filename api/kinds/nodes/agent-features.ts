/**
 * Tells whether a node's agent is new enough for a feature. The agent sets one annotation on its Node for each feature,
 * whose value lists agent versions. A flag would not do, because an older agent leaves it in place after a downgrade.
 */
import type { Node } from './node.ts';

/**
 * Annotation on Node, set by the node agent. The versions of the node's agent that look up the task DNS names of
 * Deployments on demand. While a node runs another version, those names are also published in EndpointSlices.
 */
export const nameLookupAnnotation = 'gantry.dev/task-name-lookup';

/**
 * Annotation on Node, set by the node agent. The versions of the node's agent that enforce task-level resources. While
 * a node runs another version, it gets no task that has `spec.resources`.
 */
export const taskResourcesAnnotation = 'gantry.dev/task-resources';

const features = [nameLookupAnnotation, taskResourcesAnnotation] as const;
type Feature = (typeof features)[number];

const versionsWith = (node: Node | undefined, feature: Feature): string[] =>
  node?.metadata.annotations?.[feature]?.split(',') ?? [];

/** Returns whether the node runs a Gantry agent that lacks the feature. A simulated node runs no agent. */
export function agentLacks(node: Node, feature: Feature): boolean {
  const version = node.status.nodeInfo?.kubeletVersion ?? '';
  return version.includes('gantry') && !versionsWith(node, feature).includes(version);
}

/** Returns the annotations that an agent of this version must add to its Node, or undefined if the Node has them. */
export function featureAnnotations(version: string, node?: Node): Record<string, string> | undefined {
  const missing = features.flatMap((feature) => {
    const listed = versionsWith(node, feature);
    if (!version || listed.includes(version)) return [];
    // The status shows the previous version until the agent's next write, and must not look outdated meanwhile.
    const previous = listed.filter((each) => each === node?.status.nodeInfo?.kubeletVersion);
    return [[feature, [version, ...previous].join(',')]];
  });
  return missing.length > 0 ? Object.fromEntries(missing) : undefined;
}
