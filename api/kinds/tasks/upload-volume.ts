/** The limits of an `upload` volume, which the client, the API server and the node agent share. */

/** The most that one upload may unpack to. The store holds the compressed files, so the limit is small. */
export const maxUploadBytes = 64 * 1024 ** 2;
export const maxUploadEntries = 20_000;

/** The most data in one Upload object. With base64 it takes 1 MiB, which fits in an etcd request. */
export const maxPartBytes = 768 * 1024;
export const maxParts = 2000;

/** How long the API server keeps an Upload that nothing uses, so that the next run need not send it again. */
export const unusedUploadMs = 15 * 60_000;

/** Returns the Uploads that the volumes in the JSON text of objects name, wherever their kinds keep task templates. */
export function uploadNamesIn(json: string): string[] {
  return [...new Set([...json.matchAll(/"upload":\{"name":"([^"]+)"/g)].map(([, name = '']) => name))];
}
