import { expect, test } from 'vitest';
import { proxyProblem } from '../../../../controllers/networking/ingress/proxy-problem.ts';

function problemAfter(message: string, phase = 'Running') {
  const terminated = { reason: 'Error', exitCode: 137, message };
  const container =
    phase === 'Failed'
      ? { state: { terminated } }
      : { state: { waiting: { message } }, lastState: { terminated } };
  const metadata = { namespace: 'kube-system', name: 'ingress-0-0' };
  return proxyProblem({ metadata, status: { phase, message, containerStatuses: [container] } } as never);
}

test("the owner of an Ingress does not see the proxy's log, which has other namespaces' requests", () => {
  const log = '203.0.113.9 200 bank.example "GET /reset?token=abc HTTP/1.1"';
  for (const phase of ['Running', 'Failed'])
    expect(problemAfter(log, phase)).toBe(
      "it stopped (Error, exit code 137), which an administrator can examine with 'gantry why task/ingress-0-0 -n kube-system'",
    );
  expect(problemAfter(log, 'Unknown')).toBe('the node is unreachable');
});

test('a missing HAProxy is named', () => {
  expect(problemAfter('this node has no haproxy: install the package haproxy\n')).toContain(
    'install the package',
  );
});
