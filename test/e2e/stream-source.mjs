// The source of the stream in stream-jobs.test.ts. Twice a second it sends a numbered record to each consumer, which
// answers with the record's number and its running sum. Once a second it prints what it has seen so far.
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

const consumers = new Set();
const totals = { record: 0, connections: 0, wrongAnswers: 0 };
const valueIn = (record) => (record * 37) % 101;

createServer((socket) => {
  const consumer = { socket, record: totals.record, sum: 0 };
  consumers.add(consumer);
  totals.connections++;
  socket.on('close', () => consumers.delete(consumer));
  createInterface({ input: socket })
    .on('error', () => socket.destroy())
    .on('line', (line) => {
      consumer.sum += valueIn(++consumer.record);
      if (line !== `${consumer.record} ${consumer.sum}`) totals.wrongAnswers++;
    });
}).listen(9000);

setInterval(() => {
  totals.record++;
  for (const { socket } of consumers) socket.write(`${totals.record} ${valueIn(totals.record)}\n`);
}, 500);

setInterval(() => {
  const slowest = Math.min(totals.record, ...Array.from(consumers, ({ record }) => record));
  console.log(JSON.stringify({ ...totals, consumers: consumers.size, slowest }));
}, 1000);
