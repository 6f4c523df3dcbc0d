/**
 * The gRPC server at which device plugins register, and the client with which the agent calls a plugin. The
 * agent loads this module when the first plugin connects, because most nodes have none.
 */
import {
  type Call,
  Client,
  type ConnectionInjector,
  credentials,
  type handleUnaryCall,
  Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  status,
} from '@grpc/grpc-js';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import * as api from './plugin-api.ts';
import { withRegisterHeaders } from './register-headers.ts';

/** Returns a server for the Registration service. If `onRegister` throws, the plugin gets the message. */
export function registrationServer(
  onRegister: (request: api.RegisterRequest) => Promise<void>,
): Pick<ConnectionInjector, 'injectConnection' | 'destroy'> {
  const register: handleUnaryCall<api.RegisterRequest, object> = ({ request }, respond) =>
    void onRegister(request).then(
      () => respond(null, {}),
      (error: unknown) => respond({ code: status.UNKNOWN, details: messageOf(error) }),
    );
  const server = new Server();
  server.addService({ register: api.register }, { register });
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  return {
    injectConnection: (socket) => injector.injectConnection(withRegisterHeaders(socket)),
    destroy: () => injector.destroy(),
  };
}

/** The kubelet's timeout for PreStartContainer. The agent applies it to every call. */
const timeoutMs = 30_000;

export class PluginClient {
  readonly #client: Client;
  readonly #calls = new Set<Call>();

  constructor(socket: string) {
    this.#client = new Client(`unix:${socket}`, credentials.createInsecure(), {
      // Share no subchannel: a restarted plugin has the same socket path, and would inherit its predecessor's backoff.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 1000,
    });
  }

  /** Waits for the plugin to listen, and returns its options. */
  options(): Promise<api.PluginOptions> {
    return this.#call(api.getOptions, {}, new Metadata({ waitForReady: true }));
  }

  /** Calls `onList` with each list of devices. Resolves to the reason when the stream ends. */
  watch(onList: (devices: api.PluginDevice[]) => void): Promise<string> {
    const { path, requestSerialize, responseDeserialize } = api.listAndWatch;
    const stream = this.#client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {});
    this.#calls.add(stream);
    stream.on('data', ({ devices }: { devices: api.PluginDevice[] }) => onList(devices));
    return new Promise((resolve) => {
      stream.on('error', (error) => resolve(error.message));
      stream.on('end', () => resolve('the plugin ended its list of devices'));
    });
  }

  async preferred(available: string[], size: number): Promise<string[]> {
    const { containers } = await this.#call(api.getPreferredAllocation, {
      containers: [{ available, size }],
    });
    return containers[0]?.ids ?? [];
  }

  async allocate(ids: string[]): Promise<api.ContainerResponse> {
    const [response] = (await this.#call(api.allocate, { containers: [{ ids }] })).containers;
    if (!response) throw new Error('Allocate returned no response for the container');
    return response;
  }

  async preStart(ids: string[]): Promise<void> {
    await this.#call(api.preStartContainer, { ids });
  }

  /** Closes the connection, and cancels the calls in progress. */
  close(): void {
    for (const call of this.#calls) call.cancel();
    this.#client.close();
  }

  #call<Request, Response>(
    { path, requestSerialize, responseDeserialize }: MethodDefinition<Request, Response>,
    request: Request,
    metadata = new Metadata(),
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadata,
        { deadline: systemClock.now() + timeoutMs },
        (error, response) => {
          this.#calls.delete(call);
          if (response !== undefined) resolve(response);
          else reject(new Error(`${path.split('/').at(-1)} failed: ${error?.details}`, { cause: error }));
        },
      );
      this.#calls.add(call);
    });
  }
}
