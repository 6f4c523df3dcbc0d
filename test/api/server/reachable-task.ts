/** An API server and a real node agent with one task, whose ports forward to listeners on this machine. */
import { tmpdir } from 'node:os';
import { issueCertificate } from '../../../api/server/access/pki.ts';
import { createAgentClient } from '../../../api/server/agents/agent-client.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { AgentServer } from '../../../nodeagent/server.ts';
import { StreamServer } from '../../../nodeagent/streams/stream-server.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { type TestAuthority, testAuthority } from '../../kit/test-authority.ts';
import { TestServer, taskDraft, tasks } from './test-server.ts';

const services = '/api/v1/namespaces/default/services';
const slices = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';

export interface ReachableTask {
  authority: TestAuthority;
  server: TestServer;
  close(): Promise<void>;
}

/**
 * Starts the servers with a task `web` that has the named ports. Port 80 of the Service `front` targets the
 * first one.
 */
export async function startReachableTask(ports: Readonly<Record<string, number>>): Promise<ReachableTask> {
  const authority = await testAuthority();
  const own = await issueCertificate(authority.authority, {
    commonName: 'system:gantry-apiserver',
    hosts: ['127.0.0.1'],
    usage: 'both',
    days: 1,
  });
  const tls = { ca: authority.authority.certPem, cert: own.certPem, key: own.keyPem };
  const records: TaskRecord[] = [];
  const nodeClient = createAgentClient(tls);
  const agent = agentServer(tls, records);
  const agentPort = await agent.listen('127.0.0.1', 0);
  const server = await TestServer.start({ nodeClient });
  records.push(await bindTask(server, agentPort, ports));
  return {
    authority,
    server,
    async close() {
      await server.close();
      await agent.close();
      nodeClient.close();
    },
  };
}

function agentServer(tls: { ca: string; cert: string; key: string }, records: TaskRecord[]): AgentServer {
  const place = { records: () => records, logDirectory: tmpdir(), logger: silentLogger };
  const runtime = { logRotation: 'reopen' } as never;
  return new AgentServer({
    ...place,
    nodeName: 'n1',
    tls,
    runtime,
    parts: [],
    streams: new StreamServer({ ...place, runtime, limits: { perTask: 9, perNode: 9 } }),
  });
}

async function bindTask(
  server: TestServer,
  agentPort: number,
  ports: Readonly<Record<string, number>>,
): Promise<TaskRecord> {
  await server.post('/api/v1/nodes', { metadata: { name: 'n1' } });
  await server.mergePatch('/api/v1/nodes/n1/status', {
    status: {
      allocatable: { cpu: '4' },
      addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
      daemonEndpoints: { kubeletEndpoint: { Port: agentPort } },
    },
  });
  const draft = taskDraft('web', { cpu: '1' }) as { spec: { containers: object[] } };
  const [first = ['', 0]] = Object.entries(ports);
  const named = Object.entries(ports).map(([name, containerPort]) => ({ name, containerPort }));
  draft.spec.containers = [{ ...draft.spec.containers[0], ports: named }];
  const { body } = await server.post(tasks, draft);
  await server.post(`${tasks}/web/binding`, { target: { name: 'n1' } });
  await server.post(services, {
    metadata: { name: 'front' },
    spec: { ports: [{ name: 'http', port: 80, targetPort: first[0] }] },
  });
  await server.post(slices, {
    metadata: { name: 'front-1', labels: { 'kubernetes.io/service-name': 'front' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: ['127.0.0.1'], targetRef: { kind: 'Task', namespace: 'default', name: 'web' } }],
    ports: [{ name: 'http', port: first[1], protocol: 'TCP' }],
  });
  return record(task(body), { uid: body.metadata.uid });
}
