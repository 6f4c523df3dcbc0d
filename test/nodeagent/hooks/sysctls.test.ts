import { expect, it } from 'vitest';
import { sysctlFile } from '../../../api/kinds/tasks/sysctls.ts';
import type { TaskSpec } from '../../../api/kinds/tasks/task.ts';
import { sysctlPatterns } from '../../../nodeagent/flag-values.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { allowedSysctlsHook } from '../../../nodeagent/hooks/sysctls.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const allowedUnsafeSysctls = sysctlPatterns('net/core/somaxconn,kernel.msg*', 'allowed-unsafe-sysctls');

function check(name: string, changes: Partial<TaskSpec> = {}, node: object = {}) {
  const spec = { hostNetwork: false, securityContext: { sysctls: [{ name, value: '1' }] }, ...changes };
  const start = {
    node: { name: 'n1', cgroups: {}, allowedUnsafeSysctls, ...node },
    record: record(task({ spec })),
  };
  return allowedSysctlsHook(start as unknown as Start);
}

it.each(['net.ipv4.tcp_rmem', 'net/ipv4/tcp_rmem', 'net.core.somaxconn', 'kernel.msgmax'])(
  '%s is allowed',
  async (name) => {
    expect(await check(name)).toBeUndefined();
  },
);

it.each<[string, Partial<TaskSpec>, object, string]>([
  ['net.ipv4.ip_forward', {}, {}, '--allowed-unsafe-sysctls'],
  ['vm.max_map_count', {}, {}, 'applies to the whole node'],
  ['net.ipv4.tcp_rmem', { hostNetwork: undefined }, {}, 'set hostNetwork: false'],
  ['kernel.msgmax', { hostIPC: true }, {}, 'hostIPC'],
  ['kernel.shm_rmid_forced', {}, { cgroups: undefined }, '--driver=unconfined'],
])('%s with %j on the node %j fails the task', async (name, spec, node, advice) => {
  const message = expect.stringContaining(advice);
  expect(await check(name, spec, node)).toEqual({ reason: 'SysctlForbidden', message, isFinal: true });
});

it.each(['*', 'kernel.*', 'vm.swappiness', 'net.*.x'])('--allowed-unsafe-sysctls refuses %s', (pattern) => {
  expect(() => sysctlPatterns(pattern, 'allowed-unsafe-sysctls')).toThrow(JSON.stringify(pattern));
});

it('a dot in the name of an interface stays a dot in the file name', () => {
  for (const name of ['net.ipv4.conf.eth0/1.rp_filter', 'net/ipv4/conf/eth0.1/rp_filter'])
    expect(sysctlFile(name)).toBe('/proc/sys/net/ipv4/conf/eth0.1/rp_filter');
});
