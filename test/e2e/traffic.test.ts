// @module-tag ci
/** A site that passes its health check while it fails every request, behind the real proxy of a real cluster. */
import { expect, it } from 'vitest';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { builtCommand } from './built-command.ts';
import { manifest, scriptTemplate, waitFlags } from './features/test-namespace.ts';
import { IsolatedCluster } from './programs/isolated-cluster.ts';

const cluster = new IsolatedCluster('traffic', () => ['--nodes', '1', '--agent-flag', 'task-cidr=auto']);

const site = `mkdir -p /tmp/cgi-bin && cd /tmp && echo ok > index.html && echo 500 > status
printf '#!/bin/sh\\necho "HTTP/1.0 $(cat /tmp/status) Status"; echo' > cgi-bin/page
chmod +x cgi-bin/page && exec httpd -f -p 8080`;
const receiver = `require('node:http').createServer((request, response) => {
  request.on('end', () => response.end()).pipe(process.stdout, { end: false });
}).listen(9099, '127.0.0.1')`;

async function deploySite(): Promise<string> {
  const labels = { app: 'web' };
  const { spec } = scriptTemplate(site, {
    ports: [{ containerPort: 8080 }],
    readinessProbe: { httpGet: { path: '/', port: 8080 }, periodSeconds: 2, timeoutSeconds: 30 },
  });
  const template = { metadata: { labels }, spec };
  const deployment = manifest('apps/v1', 'Deployment', 'web', {
    spec: { selector: { matchLabels: labels }, template },
  });
  await cluster.run(builtCommand('apply', '-f', '-', ...waitFlags), { input: JSON.stringify(deployment) });
  const notify = [{ webhook: { url: 'http://127.0.0.1:9099' } }];
  await cluster.gantry('patch', 'job/web', '-p', JSON.stringify({ spec: { notify } }));
  await cluster.gantry('expose', 'deploy/web', '--host', 'shop.example');
  return cluster.field('.status.loadBalancer.ingress[0].ip', 'ingress/web');
}

async function expectHealth(expected: RegExp): Promise<void> {
  for (const kind of ['ingress', 'service', 'job', 'deploy'])
    await eventuallyPasses(async () =>
      expect(await cluster.gantry('describe', `${kind}/web`)).toMatch(expected),
    );
}

it('failing requests degrade a site, raise one alert and appear in top, until they succeed', {
  timeout: 600_000,
}, async ({ onTestFinished }) => {
  const abort = new AbortController();
  const background = (...command: string[]) => {
    const child = cluster.start(command, { cancelSignal: abort.signal });
    const ended = child.catch(() => {});
    onTestFinished(async () => {
      abort.abort();
      await ended;
    });
    return child;
  };
  let alerts = '';
  // Errors must last for 30 seconds, and a receiver gets at most one message a minute.
  const alerted = (text: string) => eventually(text, () => alerts.includes(text), 180_000);
  background(process.execPath, '-e', receiver).stdout.on('data', (text) => (alerts += text));
  const url = `http://${await deploySite()}/cgi-bin/page`;
  background('sh', '-c', `while sleep 1; do curl -s -m 10 -H 'Host: shop.example' ${url}; done`);

  await alerted('job default/web failed: 100% of requests fail');
  await expectHealth(/Health: +Degraded.*\nCause: +RequestsFailing/);

  await cluster.gantry('exec', 'job/web', '--', 'sh', '-c', 'echo 200 > /tmp/status');
  await alerted('job default/web recovered');
  await expectHealth(/^(?!.*Health: +(?!Healthy)\w)/s);
  expect(alerts.match(/"on":"\w+"/g)).toEqual(['"on":"Failed"', '"on":"Recovered"']);

  await eventuallyPasses(async () => {
    const table = await cluster.gantry('top', 'traffic');
    for (const kind of ['ingress', 'service'])
      expect(table).toMatch(new RegExp(`${kind}/web +[\\d.]+ +[1-9][\\d.]*% +[\\d.]+m?s`));
  });
});
