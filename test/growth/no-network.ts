/** Makes connections, DNS queries and other programs fail at once, because generated objects name arbitrary hosts. */
import { ChildProcess } from 'node:child_process';
import dns from 'node:dns';
import { Socket } from 'node:net';

function refuse(): never {
  throw Object.assign(new Error('this process has no network and starts no programs'), { code: 'EPERM' });
}

const reject = async (): Promise<never> => refuse();

Object.assign(dns, { lookup: refuse });
Object.assign(dns.promises.Resolver.prototype, { resolve: reject, resolve4: reject, resolve6: reject });
Object.assign(Socket.prototype, { connect: refuse });
Object.assign(ChildProcess.prototype, { spawn: refuse });
