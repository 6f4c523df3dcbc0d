/**
 * Serves `/files/browse`, `/files/read` and `/files/download`, which Mesos dashboards use to show task logs.
 */
import { asApiError } from '../../api/meta/api-error.ts';
import { mesosJson } from '../../client/mesos/json.ts';
import { MesosHttpError, type MesosRequest, type MesosResponse } from '../http/response.ts';
import { type FileInfo, listFiles, partOfFile, sizeOfFile, wholeFile } from './files.ts';
import type { MasterView } from './master-view.ts';

type FilesHandler = (
  master: MasterView,
  path: string,
  query: URLSearchParams,
) => Promise<MesosResponse> | MesosResponse;

const endpoints: Readonly<Record<string, FilesHandler>> = {
  '/files/browse': (master, path) => jsonResponse(listFiles(master, path).file_infos.map(browsed)),
  '/files/read': read,
  '/files/download': async (master, path) => ({
    status: 200,
    headers: {
      'content-type': 'application/octet-stream',
      'content-disposition': `attachment; filename=${path.split('/').at(-1)}`,
    },
    body: await wholeFile(master, path),
  }),
};

/**
 * The paths of the Mesos `/files` endpoints. Each path is also listed with the `.json` suffix that older
 * tools use.
 */
export const filePaths: readonly string[] = Object.keys(endpoints).flatMap((path) => [path, `${path}.json`]);

export async function handleFilesRequest(request: MesosRequest, master: MasterView): Promise<MesosResponse> {
  const { path: asked, query = new URLSearchParams() } = request;
  const path = query.get('path');
  if (!path) throw new MesosHttpError(400, "Expecting 'path=value' in query.");
  try {
    return await endpoints[asked.replace(/\.json$/, '')]!(master, path, query);
  } catch (error) {
    const { reason, message } = asApiError(error);
    if (reason === 'NotFound') throw new MesosHttpError(404, message);
    throw error;
  }
}

/**
 * Serves `/files/read`. If the request has no offset, the response contains only the file's size. A dashboard
 * uses that size as the offset at which to start tailing.
 */
async function read(master: MasterView, path: string, query: URLSearchParams): Promise<MesosResponse> {
  const offset = numberOf(query, 'offset') ?? -1;
  const length = numberOf(query, 'length');
  if (offset < 0) return jsonResponse({ data: '', offset: await sizeOfFile(master, path) });
  const part = { path, offset, ...(length === undefined || length < 0 ? {} : { length }) };
  return jsonResponse({ data: (await partOfFile(master, part)).toString(), offset });
}

function numberOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null || text === '') return undefined;
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw new MesosHttpError(400, `Failed to parse ${name}: ${JSON.stringify(text)} is not a valid integer`);
}

/** Converts a FileInfo to the `/files/browse` format, which has a symbolic file mode. */
function browsed({ mode, ...info }: FileInfo): object {
  return { ...info, mode: mode === 0o040755 ? 'drwxr-xr-x' : '-rw-r--r--', mtime: 0 };
}

function jsonResponse(message: unknown): MesosResponse {
  return { status: 200, headers: { 'content-type': 'application/json' }, body: mesosJson(message) };
}
