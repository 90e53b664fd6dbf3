/**
 * `npm run acceptance -- bucket [--short] [names]`: the option `backup` with three real replicas under writes, and a real
 * object store or database: see server.ts.
 */
import assert from 'node:assert/strict'
import { GetObjectCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { Runner, type ProgramOf } from '../runner.ts'
import { Relay } from './relay.ts'
import { s3ClientOf } from './s3-servers.ts'
import { cloud, isDatabase } from './server.ts'
import { Shop } from './shop.ts'
import { contract, doctor, refusal, rewind } from './tools.ts'
import { bucketName as Bucket, secrets } from './vendor.ts'

interface Extent {
  readonly rounds: number
  readonly outageMs: number
}

const maxLossMs = 15_000
const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

const stops: ProgramOf<Extent> = ({ rounds }, say) =>
  Shop.run(async (shop) => {
    await shop.start()
    await shop.serving()
    const [stopsMs, startsMs] = [[] as number[], [] as number[]]
    while (stopsMs.length < rounds) {
      const begunMs = nowMs()
      assert.deepEqual(await shop.stop('SIGTERM'), [0, 0, 0])
      const [highest, stoppedMs] = [shop.highestCount, nowMs()]
      await shop.start()
      const found = await shop.serving()
      assert.ok(found >= highest, `the counter went from ${highest} to ${found}`)
      assert.doesNotMatch(shop.output, /CONCLAVE_RESTARTED/)
      stopsMs.push(stoppedMs - begunMs)
      startsMs.push(shop.counts[0]!.atMs - stoppedMs)
    }
    say(
      `${rounds} full stops lose nothing. At most ${seconds(Math.max(...stopsMs))} to stop, and ${seconds(Math.max(...startsMs))} until the next write`,
    )
  })

const kills: ProgramOf<Extent> = ({ rounds }, say) =>
  Shop.run(async (shop) => {
    const relay = new Relay(shop.server.endpoint)
    const env = { BACKUP: shop.server.urlOf('shop', Bucket, await relay.listen()) }
    await shop.start(env)
    await shop.serving()
    await sleep(11_000)
    const lossesMs: number[] = []
    const hits = { uploads: 0, restores: 0 }
    while (lossesMs.length < rounds) {
      // Spread over the interval of the uploads.
      await sleep((lossesMs.length * 3_700) % 11_000)
      if (lossesMs.length % 4 === 1) {
        await relay.stall('PUT')
        hits.uploads += 1
      }
      const killedMs = nowMs()
      await shop.stop('SIGKILL')
      const { counts } = shop
      if (lossesMs.length % 4 === 3) {
        await shop.start(env)
        await relay.stall('GET')
        await shop.stop('SIGKILL')
        assert.doesNotMatch(shop.output, /CONCLAVE_RESTARTED/, 'the kill came after the restore')
        hits.restores += 1
      }
      await shop.start(env)
      const found = await shop.serving()
      assert.ok(
        found >= Math.min(...counts.map(({ count }) => count)) - 1,
        'data that was restored before is lost',
      )
      assert.match(shop.output, /CONCLAVE_RESTARTED.*may be lost/)
      lossesMs.push(
        Math.max(0, killedMs - (counts.find(({ count }) => count > found)?.atMs ?? killedMs)),
      )
    }
    say(`${rounds} kills of all lose ${lossesMs.map(seconds).join(', ')}`)
    say(`${hits.uploads} of them hit an upload, and ${hits.restores} more kills hit a restore`)
    assert.ok(Math.max(...lossesMs) <= maxLossMs)
  })

const durable: ProgramOf<Extent> = (_, say) =>
  Shop.run(async (shop) => {
    const env = { DURABLE: 'true' }
    await shop.start(env)
    await shop.serving()
    // The first kill follows a confirmation at once.
    for (const delayMs of [0, 500, 1_050]) {
      const { length } = shop.counts
      await until('the next confirmation', () => shop.counts.length > length)
      await sleep(delayMs)
      await shop.stop('SIGKILL')
      const highest = shop.highestCount
      await shop.start(env)
      const found = await shop.serving()
      assert.ok(found >= highest, `the counter went from ${highest} to ${found}`)
      say(`a kill of all: ${highest} was confirmed, and the next replicas find ${found}`)
    }
  })

const outage: ProgramOf<Extent> = ({ outageMs }, say) =>
  Shop.run(async (shop) => {
    const ageMs = (): number => Math.max(...shop.statuses.map((one) => one.ageMs ?? -1))
    await shop.start()
    await shop.serving()
    const [thaw, count] = [shop.server.freeze(), shop.counts.length]
    shop.failures = []
    await sleep(outageMs)
    assert.ok(ageMs() > outageMs - 5_000, `the age is ${ageMs()} ms`)
    thaw()
    await until('the backup has caught up', () => ageMs() >= 0 && ageMs() < 11_000, 120_000)
    assert.deepEqual(shop.failures, [])
    assert.match(shop.output, /CONCLAVE_BACKUP_FAILED/)
    say(
      `the bucket is down for ${seconds(outageMs)}: ${shop.counts.length - count} calls, and none fails`,
    )
  })

const mistakes: ProgramOf<Extent> = (_, say) =>
  Shop.run(async (shop) => {
    const cases: [NodeJS.ProcessEnv, string][] = [
      [shop.server.wrongCredentials, refusal],
      [{ BACKUP: shop.server.urlOf('shop', 'missing') }, 'missing does not exist'],
    ]
    // Without credentials, Azure's SDK would ask a metadata server.
    const none = { AWS_ACCESS_KEY_ID: undefined, AWS_SECRET_ACCESS_KEY: undefined }
    if (cloud === 's3') cases.push([none, 'there are no credentials'])
    for (const [env, reason] of cases) {
      await shop.start(env)
      await shop.waitingFor(reason)
      await shop.stop('SIGKILL')
      assert.deepEqual(shop.counts, [])
      assert.doesNotMatch(
        shop.output + JSON.stringify(shop.statuses),
        new RegExp(
          Object.values(secrets)
            .flatMap((one) => [one, btoa(one)])
            .join('|'),
        ),
      )
      say(`the replicas wait: ${reason}`)
    }
  })

const truncations: ProgramOf<Extent> = (_, say) =>
  Shop.run(async (shop) => {
    const client = s3ClientOf(shop.server.endpoint)
    /** Cuts the last such object short, and returns a function that undoes that. */
    const cut = async (part: string): Promise<() => Promise<unknown>> => {
      const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }))
      const object = { Bucket, Key: Contents.findLast(({ Key }) => Key?.includes(part))?.Key }
      const bytes = await (
        await client.send(new GetObjectCommand(object))
      ).Body!.transformToByteArray()
      await client.send(new PutObjectCommand({ ...object, Body: bytes.subarray(0, -9) }))
      return () => client.send(new PutObjectCommand({ ...object, Body: bytes }))
    }
    await shop.start()
    await shop.serving()
    await shop.stop('SIGTERM')
    for (const [part, reason] of [
      ['/head', 'its head is corrupt'],
      ['/snapshot-', 'no earlier chain can replace it'],
    ] as const) {
      const undo = await cut(part)
      await shop.start()
      await shop.waitingFor(reason)
      await shop.stop('SIGKILL')
      assert.deepEqual(shop.counts, [])
      await undo()
      say(`the replicas wait: ${reason}`)
    }
    await cut('/log-')
    await shop.start()
    await shop.serving()
    assert.match(shop.output, /CONCLAVE_RESTARTED.*are lost, because .*log-.* is corrupt/)
    say('a run that is cut short costs its writes, with a warning')
  })

/** The second rollout that adds the option finds a bucket that the replicas without it have left behind, and must not go back to it. */
const rollouts: ProgramOf<Extent> = (_, say) =>
  Shop.run(async (shop) => {
    await shop.start({}, 'released')
    await shop.serving()
    for (const version of ['current', 'released', 'current'] as const) {
      const [before, begunMs] = [shop.counts.length, nowMs()]
      shop.failures = []
      await shop.roll(version)
      const counts = shop.counts.map(({ count }) => count)
      assert.equal(new Set(counts).size, counts.length, 'the counter went back')
      assert.deepEqual(shop.failures, [])
      assert.doesNotMatch(shop.output, /CONCLAVE_RESTARTED|CONCLAVE_BACKUP_FAILED/)
      say(
        `a rollout to the ${version} version in ${seconds(nowMs() - begunMs)}: ${counts.length - before} calls, and none fails or is lost`,
      )
      if (version !== 'current') continue
      assert.deepEqual(await shop.stop('SIGTERM'), [0, 0, 0])
      const highest = shop.highestCount
      await shop.start()
      assert.ok((await shop.serving()) >= highest, 'the full stop has lost writes')
      say('a full stop after it loses nothing')
    }
  })

const programs = {
  kills,
  durable,
  rollouts,
  stops,
  outage,
  truncations,
  rewind,
  mistakes,
  contract,
  doctor,
}
const runner = new Runner(
  programs,
  { rounds: 20, outageMs: 300_000 },
  { rounds: 1, outageMs: 45_000 },
)
const onlyForBuckets = isDatabase(cloud) ? ['truncations', 'contract'] : []
const all = Object.keys(programs).filter((name) => !onlyForBuckets.includes(name))
const usual = runner.isShort ? ['kills', 'stops', 'mistakes'] : all
await runner.run(runner.named.length > 0 ? runner.named : usual, 2)
runner.finish()
