import { once } from 'node:events';
import { connect } from 'node:tls';
import { expect, it } from 'vitest';
import { DropLog } from '../../../../api/server/http/drop-log.ts';
import { listen } from '../../../../api/server/http/listener.ts';
import { textResponse } from '../../../../api/server/http/request.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../lib/logger.ts';
import { testAuthority } from '../../../kit/test-authority.ts';

it.each(['shed', 'retire'] as const)(
  'after %s, an open connection gets a response before it closes',
  async (method) => {
    const { authority, serving } = await testAuthority();
    const tls = { cert: serving.certPem, key: serving.keyPem, clientCa: authority.certPem };
    const drops = new DropLog({ clock, logger, count: () => {} });
    const listener = await listen(
      async () => textResponse(200, 'ok'),
      { clock, drops },
      { addresses: ['127.0.0.1'], port: 0, tls },
    );
    const socket = connect({ host: '127.0.0.1', port: listener.port, ca: authority.certPem });
    const ask = async () => {
      socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
      return String(await once(socket, 'data'));
    };
    expect(await ask()).toContain('Connection: keep-alive');
    const done = listener[method]();
    expect(await ask()).toMatch(/200 OK.*Connection: close/s);
    await done;
    await listener.close();
  },
);
