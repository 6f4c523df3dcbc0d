import { afterEach, expect, it } from 'vitest';
import { ReservedPorts } from '../../../cluster/host/ports.ts';
import { identify } from '../../../cluster/host/process-identity.ts';
import { componentHasPort, PortReservations } from '../../../cluster/local/port-reservations.ts';
import { freePorts } from '../../kit/free-port.ts';

const kept = new PortReservations();
const others = new ReservedPorts();
afterEach(async () => {
  others.release();
  await kept.keep([]);
});

it('another cluster cannot take the port of a component that is restarting', async () => {
  const [port = 0] = await freePorts(1);
  await kept.keep([port]);
  expect(await others.tryReserve(port)).toBe(false);
  await kept.keep([]);
  expect(await others.tryReserve(port)).toBe(true);
});

it('the supervisor holds a port once another reservation releases it', async () => {
  const [port = 0] = await freePorts(1);
  await others.tryReserve(port);
  await kept.keep([port]);
  others.release();
  await kept.keep([port]);
  expect(await others.tryReserve(port)).toBe(false);
});

it('a stopped component keeps its port as long as a supervisor holds it', async () => {
  const [port = 0] = await freePorts(1);
  const supervisor = identify(process.pid)!;
  await kept.keep([port]);
  expect(await componentHasPort({ supervisor, parts: {} }, 'apiserver', port)).toBe(true);
  expect(await componentHasPort({ parts: {} }, 'apiserver', port)).toBe(false);
});
