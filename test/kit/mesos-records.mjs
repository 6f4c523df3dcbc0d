/**
 * Import this module to run the mesos-framework package on Node.js 26. The package expects one record in each `data`
 * event of its subscription, but the HTTP client of Node.js merges the chunks that arrive together.
 */
import { subscribe } from 'node:diagnostics_channel';

subscribe('http.client.response.finish', ({ request, response }) => {
  if (response.statusCode !== 200 || !/\/api\/v1\/(scheduler|executor)$/.test(request.path)) return;
  const push = response.push.bind(response);
  let unread = Buffer.alloc(0);
  response.push = (bytes) => {
    if (bytes === null) return push(null);
    unread = Buffer.concat([unread, bytes]);
    // A record is its length in decimal digits, a newline, and that many bytes.
    for (let newline = unread.indexOf('\n'); newline >= 0; newline = unread.indexOf('\n')) {
      const end = newline + 1 + Number(unread.toString('latin1', 0, newline));
      if (!(end <= unread.length)) break;
      push(unread.subarray(0, end));
      unread = unread.subarray(end);
    }
    return true;
  };
});
