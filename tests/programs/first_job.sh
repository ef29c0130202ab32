#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# first_job.sh NAME PORT WEB_PORT WEB_PORT: one program does its first job on the server at
# 127.0.0.1:PORT, which it EMPTIES first. Programs that serve HTTP take the other two ports.
# `first_job.sh list` names the programs. The exit status is 0 if the job was done.
# shellcheck disable=SC2016 # the quotes hold other languages
set -u
if [ "${1:-list}" = list ]; then
	echo py-lock rq celery django django-db1 django-incr node-redis ioredis ioredis-db1 bullmq \
	    redlock connect-redis rate-limiter socket.io sidekiq sidekiq-later php-session \
	    php-session-lock exporter cli-pipe cli-scan cli-bigkeys cli-memkeys cli-stat
	exit
fi
name=$1
export PORT=$2 URL=redis://127.0.0.1:$2 WEB=$3 WEB_OTHER=$4
NODE_PATH=$(realpath "$(dirname "$0")")/node_modules
export NODE_PATH
work=$(mktemp -d) pids=
trap 'kill -9 $pids 2>/dev/null; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work" || exit 2
ln -s "$NODE_PATH" node_modules # import() ignores NODE_PATH
cli() { timeout 300 redis-cli -h 127.0.0.1 -p "$PORT" "$@"; }
py() { timeout 300 /usr/bin/python3 "$@"; }
behind() { "$@" & pids="$pids $!"; disown; }
await() { for _ in $(seq 1200); do "$@" && return; sleep 0.25; done; return 1; }
js() {
	timeout 300 node -e "const assert = require('assert'), url = process.env.URL, web = +process.env.WEB;
	const fail = e => { console.log(String(e)); process.exit(1) }, sleep = ms => new Promise(r => setTimeout(r, ms));
	process.on('unhandledRejection', fail);
	(async () => { $(cat) })().then(() => process.exit(0), fail)"
}
some_keys() { { seq 1000 | sed 's/.*/SET k& v\r/'; printf 'RPUSH l a b\r\nHSET h a b\r\n'; } | cli --pipe; }

job() {
case $name in
py-lock) py - <<'E'
import os, redis
r = redis.from_url(os.environ["URL"])
with r.lock("door"):
    assert not r.lock("door").acquire(blocking=False)
assert not r.exists("door")
E
;;
rq) py - <<'E'
import os, redis, rq
r = redis.from_url(os.environ["URL"])
q = rq.Queue(connection=r)
job = q.enqueue("operator.add", 2, 3)
rq.Worker([q], connection=r).work(max_jobs=1)
assert job.result == 5
E
;;
celery) cat > sums.py <<'E'
import os, celery
app = celery.Celery("sums", broker=os.environ["URL"], backend=os.environ["URL"])
@app.task
def add(a, b): return a + b
E
	behind /usr/bin/python3 -m celery -A sums worker -P solo -n one@example
	py -c 'import sums; assert sums.add.delay(2, 3).get(timeout=240) == 5' ;;
django | django-db1 | django-incr) py - "$name" <<'E'
import os, sys
from django.conf import settings
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache",
    "LOCATION": os.environ["URL"] + ("/1" if sys.argv[1] == "django-db1" else "/0")}})
from django.core.cache import cache
cache.set("a", {"x": 1}, 60); assert cache.get("a") == {"x": 1}
cache.set_many({"b": 1, "c": 2}); assert cache.get_many(["b", "c"]) == {"b": 1, "c": 2}
assert not cache.add("b", 9) and cache.incr("b") == 2 and cache.touch("b", 5)
cache.clear(); assert cache.get("a") is None
if sys.argv[1] == "django-incr":
    from concurrent.futures import ThreadPoolExecutor
    cache.set("hits", 0)
    list(ThreadPoolExecutor(4).map(lambda _: cache.incr("hits"), range(400)))
    assert cache.get("hits") == 400
E
;;
node-redis) js <<'E'
for (const RESP of [2, 3]) {
  const c = await require('redis').createClient({url, RESP}).on('error', fail).connect();
  await c.set('a', '1', {EX: 60}); await c.hSet('h', {x: 'y'}); await c.zAdd('z', {score: 1.5, value: 'm'});
  assert.deepEqual(await c.multi().incr('a').zScore('z', 'm').exec(), [2, 1.5]);
  assert.equal((await c.hGetAll('h')).x, 'y');
  let keys = []; for await (const k of c.scanIterator()) keys = keys.concat(k);
  assert.equal(keys.length, 3);
}
E
;;
ioredis) js <<'E'
const c = new (require('ioredis'))(url).on('error', fail);
await c.pipeline().set('a', 1).hset('h', 'x', 'y').exec(); await c.watch('a');
assert.deepEqual(await c.multi().incr('a').hgetall('h').exec(), [[null, 2], [null, {x: 'y'}]]);
E
;;
ioredis-db1) js <<'E'
const Redis = require('ioredis'), main = new Redis(url), cache = new Redis(url + '/1');
await main.set('order', 'precious'); await cache.flushdb();
assert(await main.get('order'));
E
;;
bullmq) js <<'E'
const {Queue, Worker} = require('bullmq'), connection = {host: '127.0.0.1', port: +process.env.PORT};
const worker = new Worker('q', async job => job.data.n + 1, {connection}).on('error', fail);
const done = new Promise(r => worker.on('completed', (job, value) => r(value)));
await sleep(500); await new Queue('q', {connection}).add('sum', {n: 4});
assert.equal(await done, 5);
E
;;
redlock) js <<'E'
const Redlock = require('redlock'), locks = new Redlock([new (require('ioredis'))(url)], {retryCount: 0});
for (const event of ['error', 'clientError']) locks.on(event, e => console.log(String(e)));
const lock = await locks.acquire(['door'], 300000); await lock.unlock();
E
;;
connect-redis) js <<'E'
const client = await require('redis').createClient({url}).connect(), app = require('express')();
const store = new (await import('connect-redis')).RedisStore({client});
app.use(require('express-session')({store, secret: 'example', resave: false, saveUninitialized: false}));
app.get('/', (q, a) => a.send(String(q.session.n = (q.session.n || 0) + 1)));
await new Promise(r => app.listen(web, '127.0.0.1', r));
const first = await fetch(`http://127.0.0.1:${web}/`); await first.text();
const headers = {cookie: first.headers.get('set-cookie').split(';')[0]};
assert.equal(await (await fetch(`http://127.0.0.1:${web}/`, {headers})).text(), '2');
assert.equal(await store.length(), 1);
E
;;
rate-limiter) js <<'E'
const storeClient = new (require('ioredis'))(url);
const limit = new (require('rate-limiter-flexible').RateLimiterRedis)({storeClient, points: 2, duration: 60});
await limit.consume('u'); await limit.consume('u');
assert.equal(await limit.consume('u').catch(e => e.consumedPoints), 3);
E
;;
socket.io) js <<'E'
const Redis = require('ioredis'), {createAdapter} = require('@socket.io/redis-adapter');
const other = +process.env.WEB_OTHER;
const [one] = [web, other].map(port => new (require('socket.io').Server)(
  require('http').createServer().listen(port, '127.0.0.1'), {adapter: createAdapter(new Redis(url), new Redis(url))}));
const user = require('socket.io-client').io(`http://127.0.0.1:${other}`);
setInterval(() => one.emit('news', 5), 300);
assert.equal(await new Promise(r => user.on('news', r)), 5);
E
;;
sidekiq | sidekiq-later) cat > sums.rb <<'E'
require "sidekiq"
class Sum
  include Sidekiq::Worker
  def perform(a, b) = File.write("sum", a + b)
end
E
	export REDIS_URL=$URL
	[ "$name" = sidekiq ] || { ruby -r ./sums.rb -e 'begin; Sum.perform_in(60, "x" * 1000, ""); rescue => e; abort e.message; end'; return; }
	ruby -r ./sums.rb -e 'Sum.perform_async(2, 3)' || return
	behind sidekiq -r ./sums.rb -c 1
	await test -s sum ;;
php-session | php-session-lock)
	for n in 1 2; do
		seen=$(timeout 300 php -d session.save_handler=redis -d "session.save_path=tcp://127.0.0.1:$PORT" \
		    -d "redis.session.locking_enabled=$([ "$name" = php-session ] && echo 0 || echo 1)" \
		    -r 'session_id("visitor"); session_start(); echo $_SESSION["n"] = ($_SESSION["n"] ?? 0) + 1;')
		[ "$seen" = $n ] || { echo "request $n counted $seen"; return 1; }
	done
	cli get PHPREDIS_SESSION:visitor | grep -q 'i:2' ||
	    { echo "the second request's change is lost; the lock's TTL: $(cli ttl PHPREDIS_SESSION:visitor_LOCK)"; return 1; } ;;
exporter) some_keys
	behind prometheus-redis-exporter -redis.addr "$URL" -web.listen-address "127.0.0.1:$WEB"
	await curl -sf --noproxy '*' -o metrics "http://127.0.0.1:$WEB/metrics"
	grep -q '^redis_up 1' metrics && grep -q '^redis_db_keys{db="db0"} 1002' metrics ;;
cli-pipe) some_keys | grep 'errors: 0, replies: 1002' ;;
cli-scan) some_keys && [ "$(cli --scan --pattern 'k*' | sort -u | wc -l)" = 1000 ] ;;
cli-bigkeys) some_keys && cli --bigkeys | grep 'Sampled 1002' ;;
cli-memkeys) some_keys && cli --memkeys > sizes && grep -q 'strings with [1-9]' sizes ;;
cli-stat) some_keys
	behind stdbuf -oL redis-cli -h 127.0.0.1 -p "$PORT" --stat > sizes
	await grep -q '^1002 ' sizes ;;
*) echo "no such name"; return 2 ;;
esac
}

cli flushall > /dev/null || exit 2
if ! job > log 2>&1; then
	tail -n 20 log
	echo "$name: FAILED"
	exit 1
fi
echo "$name: works"
