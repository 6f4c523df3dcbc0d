/** Reads from member clusters through the hub, with the user's permissions at the hub. */
import { clustersPath, type MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Client } from '../../client/client.ts';
import { HttpClient } from '../../client/http-client.ts';
import { withQuery } from '../../client/resource-path.ts';
import type { Transport } from '../../client/transport/transport.ts';

/** Lists the members that a namespace may use, or all members. */
export async function listMembers(hub: Client, namespace: string | undefined): Promise<MemberSummary[]> {
  return ((await hub.raw(withQuery(clustersPath, { namespace }))) as { items: MemberSummary[] }).items;
}

/** Returns a read-only client for a member. */
export function memberClient(
  hub: Client,
  member: string,
  translate = (path: string): string => path,
): Client {
  const prefix = `${clustersPath}/${encodeURIComponent(member)}`;
  const head = { status: 200, headers: {} };
  const transport: Transport = {
    async request({ method, path, headers: { accept }, signal }) {
      const body = await hub.raw(prefix + translate(path), { method, accept, signal });
      return { ...head, body: Buffer.from(JSON.stringify(body)) };
    },
    stream: async ({ path, headers: { accept }, signal }) => ({
      ...head,
      chunks: hub.stream(prefix + translate(path), signal, accept),
    }),
    close: () => {},
  };
  return new HttpClient({ transport });
}

/** Like `memberClient`, but for a Kubernetes member, translates requests for tasks and jobs to Pods and batch/v1. */
export function workloadClient(hub: Client, { name, type }: MemberSummary): Client {
  return memberClient(hub, name, type === 'Kubernetes' ? asKubernetesPath : undefined);
}

function asKubernetesPath(path: string): string {
  return path
    .replace(/^\/apis\/gantry\.dev(\/v1\/namespaces\/[^/]+)\/tasks\b/, '/api$1/pods')
    .replace(/^\/apis\/gantry\.dev(\/v1\/namespaces\/[^/]+\/(cron)?jobs)\b/, '/apis/batch$1')
    .replace(/^(\/apis\/metrics\.k8s\.io\/v1beta1\/namespaces\/[^/]+)\/tasks\b/, '$1/pods')
    .replace(encodeURIComponent(`${jobNameLabel}=`), encodeURIComponent('job-name='));
}
