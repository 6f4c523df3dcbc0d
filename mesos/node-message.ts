/** Pure functions that return a node's address and attributes for Mesos messages. */
import type { Node } from '../api/kinds/resources.ts';
import type { Attribute } from '../client/mesos/messages.ts';

/** The default Mesos agent port, used if the node does not report a port. */
const defaultAgentPort = 5051;

export function addressOf({ metadata, status }: Node): { hostname: string; ip: string; port: number } {
  const find = (wanted: string): string | undefined =>
    status.addresses?.find(({ type }) => type === wanted)?.address;
  const hostname = find('Hostname') ?? metadata.name;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port ?? defaultAgentPort;
  return { hostname, ip: find('InternalIP') ?? hostname, port };
}

/** Returns the node's labels as Mesos attributes. */
export function attributesOf({ metadata }: Node): Attribute[] {
  const labels = Object.entries(metadata.labels ?? {});
  return labels.map(([name, value]) => ({ name, type: 'TEXT', text: { value } }));
}
