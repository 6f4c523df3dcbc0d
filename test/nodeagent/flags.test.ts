import { describe, expect, it } from 'vitest';
import { parseFlags } from '../../nodeagent/flags.ts';

const required = [
  ...['--kubeconfig', 'k', '--name', 'n1', '--root-dir', '/r', '--run-dir', '/run/r'],
  ...['--address', '10.0.0.1', '--port', '10250', '--pki-dir', '/pki'],
];

describe("the agent's flags", () => {
  it('have defaults for everything that is not required', () => {
    expect(parseFlags(required)).toMatchObject({
      driver: 'auto',
      logDirectory: '/r/logs',
      imageDirectory: '/r/images',
      cgroupParent: '/gantry/n1',
      streamsPerTask: 32,
      streamsPerNode: 256,
      allowedHostPaths: [],
      capacity: {},
    });
  });

  it.each([
    [[], 'any'],
    [['--mount', '/src'], 'any'],
    [['--allow-host-path', '/data'], 'allowlist'],
    [['--allow-host-path', '/data', '--host-path-policy', 'any'], 'any'],
    [['--host-path-policy', 'allowlist'], 'allowlist'],
  ])('%j give the host path policy %s', (args, hostPathPolicy) => {
    expect(parseFlags([...required, ...args])).toMatchObject({ hostPathPolicy });
  });

  it.each([
    [[], '/r/host'],
    [['--run-dir', '/run/gantry/node'], '/'],
    [['--run-dir', '/run/gantry/'], '/'],
    [['--run-dir', '/run/gantry/node', '--shared-machine'], '/r/host'],
    [['--host-root', '/'], '/'],
  ])('%j give the host root %s', (args, hostRoot) => {
    expect(parseFlags([...required, ...args])).toMatchObject({ hostRoot });
  });

  it('read capacity and labels', () => {
    const flags = parseFlags([...required, '--capacity', 'cpu=1500m,memory=1024Mi', '--labels', 'zone=a']);
    expect(flags).toMatchObject({ capacity: { cpu: '1500m', memory: '1Gi' }, labels: { zone: 'a' } });
  });

  it('normalize IP addresses to their canonical form', () => {
    const ranges = ['--task-cidr', '10.88.1.0/24, FD88:0:0:1:0::/64'];
    expect(parseFlags([...required, '--address', '10.0.0.1, 2001:DB8:0::10', ...ranges])).toMatchObject({
      address: '10.0.0.1',
      secondAddress: '2001:db8::10',
      taskCidr: '10.88.1.0/24,fd88:0:0:1::/64',
    });
  });

  it.each([
    [['--driver', 'podman'], /--driver/],
    [['--port', 'x'], /--port/],
    [['--port', '0'], /--port: must be from 1 to 65535/],
    [['--capacity', 'cpu'], /--capacity/],
    [['--capacity', 'cpu=much'], /quantity/],
    [['--labels', 'a b=c'], /--labels/],
    [['--cpu-policy', 'greedy'], /--cpu-policy/],
    [['--nonsense'], /^unknown option '--nonsense'/],
    [['--allow-host-path', '/data:rw:'], /--allow-host-path: must be a list.*\/data:rw/],
    [['--allow-host-path', '/data:wr'], /--allow-host-path: must be a list of absolute paths/],
  ])('reject %j', (args, message) => {
    expect(() => parseFlags([...required, ...args])).toThrow(message);
  });

  it('name a missing required flag in the error', () => {
    expect(() => parseFlags([])).toThrow('--kubeconfig is required');
  });
});
