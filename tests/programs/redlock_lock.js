// SPDX-License-Identifier: Apache-2.0
// redlock.js LEASE_MS PORT...: contends for a lock of redlock through each port (locks.py).
const {appendFileSync} = require('fs');
const {setTimeout: sleep} = require('timers/promises');
const Redis = require('ioredis');
const Redlock = require('redlock');

const [leaseMs, ...ports] = process.argv.slice(2).map(Number);
const now = () => Number(process.hrtime.bigint()) / 1e9;
const ignore = () => {};

async function contend(port) {
  const client = new Redis(port, '127.0.0.1').on('error', ignore);
  const locks = new Redlock([client], {retryCount: 0});
  for (;;) {
    await sleep(20 * Math.random());
    const expiry = now() + leaseMs / 1000;
    const lock = await locks.acquire(['door'], leaseMs).catch(ignore);
    if (!lock) continue;
    const begin = now(), abandons = Math.random() < 0.2;
    await sleep(5);
    const end = abandons ? expiry : Math.min(expiry, now());
    appendFileSync(process.env.HELD, `${begin} ${end} redlock ${port}\n`);
    if (!abandons) await lock.unlock().catch(ignore);
  }
}

ports.forEach(contend);
