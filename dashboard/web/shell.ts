/**
 * A terminal with a shell in a container, at `shell.html#/<namespace>/<task>/<container>`. It is a separate
 * page because the terminal emulator needs inline styles, which the Content Security Policy of the other
 * pages forbids.
 */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { channel } from '../../api/meta/streams/stream-channels.ts';
import { currentKey } from './login/key.ts';

const [, namespace = '', task = '', container = ''] = location.hash.split('/');
const terminal = new Terminal({ screenReaderMode: true, fontSize: 14 });
const fit = new FitAddon();
const socket = new WebSocket(`shell/${namespace}/${task}/${container}`, [
  'gantry.shell',
  encodeURIComponent(currentKey()),
]);
socket.binaryType = 'arraybuffer';

function send(number: number, text: string): void {
  if (socket.readyState !== WebSocket.OPEN) return;
  socket.send(new Uint8Array([number, ...new TextEncoder().encode(text)]));
}

function sendSize(): void {
  send(channel.resize, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
}

function begin(): void {
  document.title = `${decodeURIComponent(task)} – Gantry`;
  terminal.loadAddon(fit);
  terminal.open(document.body);
  fit.fit();
  terminal.focus();
  terminal.onData((text) => send(channel.stdin, text));
  terminal.onResize(sendSize);
  addEventListener('resize', () => fit.fit());
  socket.onopen = sendSize;
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const bytes = new Uint8Array(data);
    if (bytes[0] === channel.stdout) terminal.write(bytes.subarray(1));
  };
  socket.onclose = ({ reason }) => terminal.write(`\r\n[${reason || 'connection closed'}]\r\n`);
}

begin();
