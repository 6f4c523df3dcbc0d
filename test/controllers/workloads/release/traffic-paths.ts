/** Computes the share of traffic that some endpoints get on each path, from what the proxies and nodes are told. */
import type { EndpointSlice } from '../../../../api/kinds/resources.ts';
import { resolveBackend } from '../../../../controllers/networking/ingress/backend.ts';
import { seededRandom } from '../../../../lib/random.ts';
import { answerFromZone } from '../../../../nodeagent/dns/zone.ts';
import { servicePortRules } from '../../../../nodeagent/network/virtual-ips.ts';
import { namesOf, service } from '../../../nodeagent/dns/names.ts';

/** Each percentage is NaN if the path leads to no endpoint. Ingresses and Gateways resolve backends alike. */
export function sharesOf(
  slices: EndpointSlice[],
  isNew: (address: string) => boolean,
): Record<'proxy' | 'clusterIp' | 'nodePort' | 'dns', number> {
  const ports = [{ name: 'http', port: 80, protocol: 'TCP', nodePort: 30_080 }];
  const web = service('web', { clusterIP: '10.96.0.7', ports });
  const percentOf = (weights: (readonly [address: string, weight: number])[]): number => {
    const sum = (some: typeof weights): number => some.reduce((total, [, weight]) => total + weight, 0);
    return Number(((100 * sum(weights.filter(([address]) => isNew(address)))) / sum(weights)).toFixed(6));
  };
  const { servers } = resolveBackend(web, { name: 'web', port: { number: 80 } }, () => slices);
  const balanced = [...servers.values()].filter(({ share }) => share === undefined).length;
  const evenShare = [...servers.values()].reduce((left, { share = 0 }) => left - share, 1) / balanced;
  const rules = servicePortRules({
    services: [web],
    slicesOf: () => slices,
    node: 'n1',
    nodeAddresses: ['10.0.0.1'],
  });
  const throughPort = (port: number): number => {
    const { targets = [], limited = [] } = rules.find((rule) => rule.port === port) ?? {};
    const rest = {
      members: targets.filter((target) => !limited.some(({ members }) => members.includes(target))),
      percent: limited.reduce((left, { percent }) => left - percent, 100),
    };
    return percentOf(
      [...limited, rest].flatMap(({ members, percent }) =>
        members.map((target) => [target.split(' ')[0]!, percent / members.length] as const),
      ),
    );
  };
  const names = namesOf([service('web', { clusterIP: 'None' })], { web: slices });
  const zone = { names, zones: ['cluster.local'], hasVirtualIps: () => true, random: seededRandom(1) };
  const { answers = [] } = answerFromZone(zone, { type: 'A', name: 'web.default.svc.cluster.local' }) ?? {};
  return {
    proxy: percentOf([...servers.values()].map(({ address, share = evenShare }) => [address, share])),
    clusterIp: throughPort(80),
    nodePort: throughPort(30_080),
    dns: percentOf(answers.map((record) => ['data' in record ? String(record.data) : '', 1])),
  };
}
