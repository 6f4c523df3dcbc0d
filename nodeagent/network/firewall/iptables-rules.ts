/**
 * Renders Gantry's rules for the iptables `filter` table, where Docker and ufw drop packets by default. A
 * packet must pass every table, so Gantry's own nftables tables cannot accept it on their behalf. For the same
 * reason, these rules do not bypass network policies. Pure functions.
 *
 * Invariant: the rules open no port of the host except those of the agent. In particular, a Service whose
 * endpoint is a host port does not open that port, because any user can write such an endpoint.
 */
import { serviceConnectionMark, taskBridge } from '../service-table.ts';

/** The ports on which the node accepts the cluster's own traffic. */
export interface OpenPorts {
  /** The DNS port, which is opened only to the node's tasks. */
  dns?: number | undefined;
  tcp: readonly number[];
  udp: readonly number[];
}

/** Gantry's chain for each built-in chain that jumps to one. */
const chains = { INPUT: 'GANTRY-INPUT', FORWARD: 'GANTRY-FORWARD' } as const;

const jumps = Object.entries(chains).map(([builtIn, own]) => `-A ${builtIn} -j ${own}`);
const bridgeMatches = [`-i ${taskBridge}`, `-o ${taskBridge}`];
/** The rules that earlier releases put directly into the FORWARD chain. */
const superseded = bridgeMatches.map((match) => `-A FORWARD ${match} -j ACCEPT`);

/** Returns the rules exactly as `iptables -S` prints them, so that they can be compared as text. */
function ownRules({ dns, tcp, udp }: OpenPorts): string[] {
  const to = (protocol: string, port: number): string => `-p ${protocol} -m ${protocol} --dport ${port}`;
  const forwarded = [
    ...bridgeMatches,
    `-m conntrack --ctstate DNAT -m connmark --mark ${serviceConnectionMark}/${serviceConnectionMark}`,
  ];
  const received = [
    `-i ${taskBridge} -m conntrack --ctstate RELATED,ESTABLISHED`,
    ...(dns ? ['udp', 'tcp'].map((protocol) => `-i ${taskBridge} ${to(protocol, dns)}`) : []),
    ...tcp.map((port) => to('tcp', port)),
    ...udp.map((port) => to('udp', port)),
  ];
  return [
    ...forwarded.map((match) => `-A ${chains.FORWARD} ${match} -j ACCEPT`),
    ...received.map((match) => `-A ${chains.INPUT} ${match} -j ACCEPT`),
  ];
}

/**
 * Returns the input for `iptables-restore --noflush` that installs the rules, or undefined if they are in
 * place. `listing` is the output of `iptables -S`. A jump that exists is not moved, so that administrators can
 * put their own rules before it.
 */
export function ruleChanges(listing: string, ports: OpenPorts): string | undefined {
  const lines = listing.split('\n');
  const wanted = ownRules(ports);
  const present = lines.filter((line) => Object.values(chains).some((own) => line.startsWith(`-A ${own} `)));
  const edits = [
    ...jumps.filter((jump) => !lines.includes(jump)).map((jump) => jump.replace('-A', '-I')),
    ...deletions(lines, superseded),
  ];
  if (edits.length === 0 && present.sort().join() === [...wanted].sort().join()) return undefined;
  return transaction([...emptyChains, ...wanted, ...edits]);
}

/** Like `ruleChanges`, but removes all of Gantry's rules and chains. */
export function ruleRemoval(listing: string): string | undefined {
  const lines = listing.split('\n');
  const present = Object.values(chains).filter((own) => lines.includes(`-N ${own}`));
  const edits = [
    ...deletions(lines, [...jumps, ...superseded]),
    ...present.flatMap((own) => [`-F ${own}`, `-X ${own}`]),
  ];
  return edits.length === 0 ? undefined : transaction(edits);
}

/** Declaring a chain creates it, or empties it if it exists. */
const emptyChains = Object.values(chains).map((own) => `:${own} - [0:0]`);

function deletions(lines: readonly string[], unwanted: readonly string[]): string[] {
  return lines.filter((line) => unwanted.includes(line)).map((line) => line.replace('-A', '-D'));
}

export const transaction = (lines: readonly string[]): string =>
  ['*filter', ...lines, 'COMMIT', ''].join('\n');
