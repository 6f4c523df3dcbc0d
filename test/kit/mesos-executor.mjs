/**
 * An executor built on the unmodified mesos-framework package. It runs the script in each task's label and
 * echoes its scheduler's messages. If the agent goes away, it keeps running and reconnects.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { Agent } from 'node:http';
import mesos from 'mesos-framework';
import './mesos-records.mjs';

const retryMs = 200;
const running = new Map();

const executor = new mesos.Executor({
  // The library has no default handlers, and accepts only handlers that declare exactly one parameter.
  handlers: {
    SUBSCRIBED: (_subscribed) => {},
    LAUNCH: ({ task }) => launch(task),
    KILL: ({ task_id }) => kill(task_id),
    ACKNOWLEDGED: (_acknowledged) => {},
    MESSAGE: ({ data }) => executor.message(`heard ${Buffer.from(data, 'base64')}`),
    ERROR: (_error) => {},
    SHUTDOWN: (_shutdown) => end(),
  },
});

function launch({ task_id, labels }) {
  const script = labels.labels[0].value;
  const child = spawn('/bin/sh', ['-c', script], { stdio: 'inherit' });
  running.set(task_id.value, child);
  say(task_id, 'TASK_RUNNING');
  child.once('exit', (code) => {
    running.delete(task_id.value);
    say(task_id, child.killed ? 'TASK_KILLED' : code === 0 ? 'TASK_FINISHED' : 'TASK_FAILED');
  });
}

function kill({ value }) {
  running.get(value)?.kill('SIGKILL');
}

function say(task_id, state) {
  const uuid = randomBytes(16).toString('base64');
  executor.update({ task_id, state, source: 'SOURCE_EXECUTOR', uuid, message: `said ${state}` });
}

function end() {
  for (const child of running.values()) child.kill('SIGKILL');
  const wait = setInterval(() => {
    if (running.size > 0) return;
    clearInterval(wait);
    setTimeout(() => process.exit(0), retryMs);
  }, 20);
}

/**
 * Resubscribes when the socket closes. The library does not notice a broken connection, such as when the
 * agent is killed.
 */
class Subscription extends Agent {
  createConnection(...options) {
    return super.createConnection(...options).once('close', () => setTimeout(subscribe, retryMs));
  }
}

function subscribe() {
  executor.requestTemplate.agent = new Subscription();
  executor.subscribe();
  delete executor.requestTemplate.agent;
}

executor.on('error', (error) => console.log('error', error));
subscribe();
