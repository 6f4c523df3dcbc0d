/** Finds the firewalls of a machine in the output of `nft -json list chains`. Pure functions. */

export interface NftChain {
  family: string;
  table: string;
  name: string;
  hook?: string;
  policy?: string;
}

export const firewalldTable = 'firewalld';

export function parseChains(json: string): NftChain[] {
  const { nftables = [] } = JSON.parse(json) as { nftables?: { chain?: NftChain }[] };
  return nftables.flatMap(({ chain }) => chain ?? []);
}

/** Returns whether iptables or nft failed because the program or its part of the kernel is missing. */
export function meansNoRules(stderr: string): boolean {
  return /ENOENT|does not exist|not supported/.test(stderr);
}

/** Returns whether the chain belongs to the `filter` table of iptables-nft. */
export function isIptablesChain({ family, table, name }: NftChain): boolean {
  return family !== 'inet' && table === 'filter' && (name === 'INPUT' || name === 'FORWARD');
}

/**
 * Returns the tables, such as `inet filter`, that drop received or forwarded packets by default and that
 * iptables does not manage. firewalld's chains have the policy `accept`, but end with a rule that rejects.
 */
export function droppingTables(chains: readonly NftChain[]): string[] {
  const dropping = chains.filter(
    (chain) =>
      ['ip', 'ip6', 'inet'].includes(chain.family) &&
      (chain.hook === 'input' || chain.hook === 'forward') &&
      (chain.policy === 'drop' || chain.table === firewalldTable) &&
      !isIptablesChain(chain),
  );
  return tablesOf(dropping);
}

export function gantryTables(chains: readonly NftChain[]): string[] {
  return tablesOf(chains.filter(({ table }) => /^gantry(-|$)/.test(table)));
}

const tablesOf = (chains: readonly NftChain[]): string[] => [
  ...new Set(chains.map(({ family, table }) => `${family} ${table}`)),
];
