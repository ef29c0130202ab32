// SPDX-License-Identifier: Apache-2.0
// A BullMQ worker, or a producer that enqueues a job for each line of its input (queues.py).
const {appendFileSync} = require('fs');
const {Queue, Worker} = require('bullmq');

const connection = {host: '127.0.0.1', port: +new URL(process.env.REDIS_URL).port};

async function produce() {
  const adding = [];
  let queue;
  console.log('ready');
  for await (const line of require('readline').createInterface({input: process.stdin})) {
    queue ??= new Queue('notes', {connection});
    const acknowledged = () => appendFileSync(process.env.ACKNOWLEDGED, `${line}\n`);
    adding.push(queue.add('note', {number: +line}).then(acknowledged));
    if (adding.length === 32) await adding.shift();
  }
}

if (process.argv[2] === 'work') {
  const note = async job => appendFileSync(process.env.FINISHED, `${job.data.number}\n`);
  new Worker('notes', note, {connection, concurrency: 32}).on('error', console.error);
} else {
  produce();
}
