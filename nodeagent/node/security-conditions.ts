/**
 * The node's security conditions: whether containers run in user namespaces, and whether the runtime has
 * known vulnerabilities. Pure functions.
 */
import type { NewCondition } from '../../api/meta/conditions.ts';

/**
 * For each runc release line, the first version that fixes CVE-2025-31133, CVE-2025-52565 and CVE-2025-52881.
 * These are container escapes through masked paths, /dev/console and /proc, triggered by a malicious image or
 * a mount race.
 */
const firstFixed: readonly [major: number, minor: number, patch: number][] = [
  [1, 2, 8],
  [1, 3, 3],
];

export function securityConditions({
  runtimeVersion,
  userNamespaceProblem,
}: {
  /** The runtime's name and version, such as `runc://1.1.5`. */
  runtimeVersion: string;
  userNamespaceProblem: string | undefined;
}): NewCondition[] {
  const hasUsers = userNamespaceProblem === undefined;
  return [
    {
      type: 'UserNamespaces',
      status: hasUsers ? 'True' : 'False',
      reason: hasUsers ? 'OwnUsers' : 'UsersOfTheNode',
      message: hasUsers
        ? 'by default, containers that run from an image (rather than from programs on the host) use a user namespace, so root in the container is not root on the node'
        : `root in a container is also root on the node: ${userNamespaceProblem}`,
    },
    runtimeCondition(runtimeVersion, hasUsers),
  ];
}

function runtimeCondition(runtimeVersion: string, hasUsers: boolean): NewCondition {
  const type = 'RuntimeVulnerable';
  const [, major, minor, patch] = /^runc:\/\/(\d+)\.(\d+)\.(\d+)/.exec(runtimeVersion) ?? [];
  if (major === undefined)
    return { type, status: 'Unknown', reason: 'VersionUnknown', message: `runtime ${runtimeVersion}` };
  const line = [Number(major), Number(minor)] as const;
  const fixed = firstFixed.find(([a, b]) => a === line[0] && b === line[1]);
  const isNewer = line[0] > 1 || line[1] > 3;
  if (isNewer || (fixed && Number(patch) >= fixed[2]))
    return { type, status: 'False', reason: 'NoKnownHoles', message: `runtime ${runtimeVersion}` };
  const relief = hasUsers
    ? 'containers that specify an image run in user namespaces, so they cannot exploit these vulnerabilities'
    : 'until the runtime is patched, run only images that you trust on this node';
  const message = `runtime ${runtimeVersion} is affected by CVE-2025-31133, CVE-2025-52565 and CVE-2025-52881 (fixed in 1.2.8 and 1.3.3) unless your distribution has patched it; ${relief}`;
  return { type, status: 'True', reason: 'KnownHoles', message };
}
