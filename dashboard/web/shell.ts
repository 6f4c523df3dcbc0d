/**
 * A shell in a container of a task: `shell.html#/<namespace>/<task>/<container>`. A page by itself, because the terminal writes styles
 * of its own, which the other pages do not let in.
 */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { channel } from '../../api/meta/streams/stream-channels.ts';
import { currentKey } from './login/key.ts';

const [, namespace = '', task = '', container = ''] = location.hash.split('/');
const terminal = new Terminal({ screenReaderMode: true, fontSize: 14 });
const fit = new FitAddon();
const socket = new WebSocket(`shell/${namespace}/${task}/${container}`, ['gantry.shell', currentKey()]);
socket.binaryType = 'arraybuffer';

function send(number: number, text: string): void {
  if (socket.readyState !== WebSocket.OPEN) return;
  socket.send(new Uint8Array([number, ...new TextEncoder().encode(text)]));
}

function tellSize(): void {
  send(channel.resize, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
}

function begin(): void {
  document.title = `${decodeURIComponent(task)} – Gantry`;
  terminal.loadAddon(fit);
  terminal.open(document.body);
  fit.fit();
  terminal.focus();
  terminal.onData((text) => send(channel.stdin, text));
  terminal.onResize(tellSize);
  addEventListener('resize', () => fit.fit());
  socket.onopen = tellSize;
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const bytes = new Uint8Array(data);
    if (bytes[0] === channel.stdout) terminal.write(bytes.subarray(1));
  };
  socket.onclose = ({ reason }) => terminal.write(`\r\n[${reason || 'the connection is over'}]\r\n`);
}

begin();
