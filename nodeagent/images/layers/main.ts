/**
 * The program that unpacks a large plain layer, so that layers unpack in parallel and a slow disk does not block the agent.
 * Its argument is a PlainLayer as JSON, and it prints the LayerMeta.
 */
import { unpackPlainLayer } from './plain-layer.ts';

process.stdout.write(JSON.stringify(await unpackPlainLayer(JSON.parse(process.argv[2] ?? ''))));
