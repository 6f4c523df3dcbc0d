/** The program `gantry-build`, which runs one build in a task. nodeagent/hooks/builder.ts prepares its container. */
import { asApiError } from '../../../api/meta/api-error.ts';
import type { BuildReport } from './builder-protocol.ts';
import { serveBuild } from './serve-build.ts';

const report = (message: BuildReport): void => void process.stdout.write(`${JSON.stringify(message)}\n`);
const stop = new AbortController();
process.on('SIGTERM', () => stop.abort(new Error('its task was stopped')));

try {
  report({
    type: 'built',
    image: await serveBuild({ input: process.stdin, env: process.env, report, stop }),
  });
} catch (error) {
  // Without a report, the client reads from the task's status why the task was stopped.
  if (!stop.signal.aborted) report({ type: 'failed', status: asApiError(error).toStatus() });
  process.exitCode = 1;
}
process.stdout.write('', () => process.exit());
