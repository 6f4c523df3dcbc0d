/** Reads from member clusters through the hub, with the user's permissions at the hub. */
import { clustersPath, type MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import type { Client } from '../../client/client.ts';
import { HttpClient } from '../../client/http-client.ts';
import { withQuery } from '../../client/resource-path.ts';
import type { Transport } from '../../client/transport/transport.ts';

/** Lists the members that a namespace may use, or all members. */
export async function listMembers(hub: Client, namespace: string | undefined): Promise<MemberSummary[]> {
  return ((await hub.raw(withQuery(clustersPath, { namespace }))) as { items: MemberSummary[] }).items;
}

/** Returns a read-only client for a member. */
export function memberClient(hub: Client, member: string): Client {
  const prefix = `${clustersPath}/${encodeURIComponent(member)}`;
  const head = { status: 200, headers: {} };
  const transport: Transport = {
    async request({ method, path, headers: { accept }, signal }) {
      const body = await hub.raw(prefix + path, { method, accept, signal });
      return { ...head, body: Buffer.from(JSON.stringify(body)) };
    },
    stream: async ({ path, headers: { accept }, signal }) => ({
      ...head,
      chunks: hub.stream(prefix + path, signal, accept),
    }),
    close: () => {},
  };
  return new HttpClient({ transport });
}
