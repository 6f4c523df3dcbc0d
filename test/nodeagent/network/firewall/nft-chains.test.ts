import { expect, it } from 'vitest';
import { droppingTables, parseChains } from '../../../../nodeagent/network/firewall/nft-chains.ts';

it.each([
  ['inet filter', 'input', 'input', 'drop', true],
  ['inet filter', 'INPUT', 'input', 'drop', true],
  ['ip own', 'FORWARD', 'forward', 'drop', true],
  ['inet firewalld', 'filter_INPUT', 'input', 'accept', true],
  ['ip filter', 'INPUT', 'input', 'drop', false],
  ['inet filter', 'input', 'input', 'accept', false],
  ['inet filter', 'output', 'output', 'drop', false],
  ['bridge filter', 'forward', 'forward', 'drop', false],
])(
  'table %s with chain %s, hook %s and policy %s is reported: %s',
  (where, name, hook, policy, isReported) => {
    const [family, table] = where.split(' ');
    const json = JSON.stringify({
      nftables: [{ metainfo: {} }, { chain: { family, table, name, hook, policy } }],
    });
    expect(droppingTables(parseChains(json))).toEqual(isReported ? [where] : []);
  },
);
