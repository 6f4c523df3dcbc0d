import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ExecutorServer } from '../../../nodeagent/executors/executor-server.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';

it('events that are sent together reach an executor in separate HTTP chunks', async () => {
  const [port = 0] = await freePorts(1);
  const server = new ExecutorServer({
    address: '127.0.0.1',
    port,
    token: 'secret',
    caller: { executorId: 'e', frameworkId: 'f' },
    isExecutor: async () => true,
    onCall: () => {
      server.send({ type: 'HEARTBEAT' });
      server.send({ type: 'SHUTDOWN' });
    },
    onDisconnect: () => {},
  });
  await server.open();
  onTestFinished(() => server.close());

  // Node.js's HTTP client merges the chunks that arrive together, so the test reads the socket.
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('data', (bytes) => (received += bytes));
  const call = JSON.stringify({
    type: 'SUBSCRIBE',
    executor_id: { value: 'e' },
    framework_id: { value: 'f' },
  });
  const headers = `Host: agent\r\nContent-Type: application/json\r\nContent-Length: ${call.length}`;
  socket.write(`POST /api/v1/executor HTTP/1.1\r\n${headers}\r\nAccept: application/json\r\n\r\n${call}`);

  await eventually('both events came', () => received.endsWith('SHUTDOWN"}\r\n'));
  expect(received.split('\r\n\r\n')[1]).toBe(
    '17\r\n20\n{"type":"HEARTBEAT"}\r\n16\r\n19\n{"type":"SHUTDOWN"}\r\n',
  );
});
