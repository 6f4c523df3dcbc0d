/** Tests the /etc/resolv.conf and /etc/hosts files that tasks get. */
import { describe, expect, it } from 'vitest';
import { hostsFile } from '../../../nodeagent/dns/hosts-file.ts';
import { parseResolvConf, resolvConfText, taskResolvConf } from '../../../nodeagent/dns/resolv-conf.ts';

const node = parseResolvConf('nameserver 192.0.2.1\nsearch example.org\noptions edns0 ndots:1\n');
const resolution = { nameservers: ['10.0.0.1'], zone: 'dev' };
const textOf = (spec: Parameters<typeof taskResolvConf>[0], facts = {}): string =>
  resolvConfText(taskResolvConf(spec, { namespace: 'shop', resolution, node, ...facts }));

describe('resolv.conf', () => {
  it("by default resolves services of the task's namespace by their short names", () => {
    const text =
      'nameserver 10.0.0.1\nsearch shop.svc.cluster.local svc.cluster.local cluster.local example.org\noptions ndots:5 timeout:1 attempts:5\n';
    expect(textOf({})).toBe(text);
    expect(textOf({ dnsPolicy: 'ClusterFirstWithHostNet' })).toBe(text);
  });

  it("is the node's with dnsPolicy Default, or if there is no cluster DNS", () => {
    const text = 'nameserver 192.0.2.1\nsearch example.org\noptions edns0 ndots:1\n';
    expect(textOf({ dnsPolicy: 'Default' })).toBe(text);
    expect(textOf({}, { resolution: undefined })).toBe(text);
  });

  it('omits systemd\'s "." search domain, which breaks lookups in musl', () => {
    expect(parseResolvConf('search .\n').search).toEqual([]);
    expect(parseResolvConf('search corp.example. . lab.example\n').search).toEqual([
      'corp.example',
      'lab.example',
    ]);
  });

  it("contains only the task's dnsConfig with dnsPolicy None", () => {
    const dnsConfig = { nameservers: ['192.0.2.9'], searches: ['a.example'], options: [{ name: 'edns0' }] };
    expect(textOf({ dnsPolicy: 'None', dnsConfig })).toBe(
      'nameserver 192.0.2.9\nsearch a.example\noptions edns0\n',
    );
    expect(textOf({ dnsPolicy: 'None', dnsConfig: { nameservers: ['192.0.2.9'] } })).toBe(
      'nameserver 192.0.2.9\n',
    );
  });

  it("appends the task's dnsConfig to the policy's entries, and lets its options override", () => {
    const dnsConfig = {
      nameservers: ['10.0.0.1', '192.0.2.9'],
      searches: ['svc.cluster.local', 'a.example'],
      options: [{ name: 'ndots', value: '2' }, { name: 'rotate' }],
    };
    expect(textOf({ dnsConfig })).toBe(
      'nameserver 10.0.0.1\nnameserver 192.0.2.9\nsearch shop.svc.cluster.local svc.cluster.local cluster.local example.org a.example\noptions timeout:1 attempts:5 ndots:2 rotate\n',
    );
  });
});

describe('/etc/hosts', () => {
  const hostAliases = [{ ip: '192.0.2.7', hostnames: ['db', 'db.example'] }, { ip: '192.0.2.8' }];
  const names = ['web.shop.default.svc.dev', 'web'];

  it("lists the task's names and host aliases", () => {
    expect(hostsFile({ addresses: ['10.88.0.2'], names, hostAliases }).split('\n')).toEqual(
      expect.arrayContaining([
        '127.0.0.1\tlocalhost',
        '10.88.0.2\tweb.shop.default.svc.dev\tweb',
        '192.0.2.7\tdb\tdb.example',
        '',
      ]),
    );
  });

  it('starts with the Kubernetes-managed header', () => {
    expect(hostsFile({ addresses: ['10.88.0.2'], names })).toMatch(/^# Kubernetes-managed hosts file\.\n/);
  });

  it("starts with the node's entries if the task uses the host network", () => {
    expect(
      hostsFile({ addresses: ['10.0.0.1'], names: ['web'], nodeHosts: '127.0.0.1 localhost\n10.0.0.9 nas' }),
    ).toBe('127.0.0.1 localhost\n10.0.0.9 nas\n10.0.0.1\tweb\n');
  });
});
