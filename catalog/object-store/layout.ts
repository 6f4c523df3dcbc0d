/** Asks the masters which data servers run, and which of SeaweedFS's volumes each of them holds. */
import { fetchJson, ports, type Store } from './store.ts';

export interface Copy {
  id: number;
  /** The address of the data server, as `host:port`. */
  server: string;
  bytes: number;
  isReadOnly: boolean;
}

export interface Layout {
  servers: string[];
  fullServers: string[];
  /** The copies of each volume, by its ID. */
  volumes: Map<number, Copy[]>;
}

/** A master's answer to /vol/status: the volumes of each server, by data center and rack. */
interface VolumeStatus {
  Volumes: { DataCenters: Record<string, Record<string, Record<string, VolumeInfo[] | null>>> };
}

interface VolumeInfo {
  Id: number;
  Size: number;
  ReadOnly: boolean;
}

interface ServerStatus {
  DiskStatuses: { percent_free?: number }[];
}

/** SeaweedFS stops writing to a disk that has less. */
const minFreePercent = 1;

async function isFull(server: string): Promise<boolean> {
  const status = await fetchJson<ServerStatus>(`http://${server}/status`, 5000).catch(() => undefined);
  return status?.DiskStatuses.some(({ percent_free = 0 }) => percent_free < minFreePercent) ?? false;
}

/** Also returns the URL of a master that has answered. Returns undefined if the masters have no leader. */
export async function readLayout(store: Store): Promise<(Layout & { master: string }) | undefined> {
  const masters = store.members.map((member) => store.plainUrl(member, ports.master));
  const answer = await Promise.any(
    masters.map(async (url) => ({ url, ...(await fetchJson<VolumeStatus>(`${url}/vol/status`, 15_000)) })),
  ).catch(() => undefined);
  if (!answer) return undefined;
  const held = Object.values(answer.Volumes.DataCenters).flatMap((racks) =>
    Object.values(racks).flatMap((rack) => Object.entries(rack)),
  );
  const volumes = new Map<number, Copy[]>();
  for (const [server, infos] of held)
    for (const { Id: id, Size: bytes, ReadOnly: isReadOnly } of infos ?? [])
      volumes.set(id, [...(volumes.get(id) ?? []), { id, server, bytes, isReadOnly }]);
  const servers = held.map(([server]) => server).sort();
  const fullness = await Promise.all(servers.map(isFull));
  return { master: answer.url, servers, fullServers: servers.filter((_, at) => fullness[at]), volumes };
}
