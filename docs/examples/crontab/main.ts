import { ControllerRuntime, connect, loadClusterConfig } from '../../../client/index.ts';
import { cronTabController } from '../crontab-controller.ts';

const stop = new AbortController();
process.once('SIGINT', () => stop.abort());
process.once('SIGTERM', () => stop.abort());

const client = connect(await loadClusterConfig());
console.log('starting the CronTab controller');
await new ControllerRuntime({ client, component: 'crontabs' }).add(cronTabController).run(stop.signal);
client.close();
