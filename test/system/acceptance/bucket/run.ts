/**
 * `npm run suite -- bucket [--short] [names]`: shared storage with three real replicas under writes, and a real
 * object store or database: see ../harness/storage/server.ts.
 */
import assert from 'node:assert/strict'
import { GetObjectCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { Relay } from '../harness/storage/relay.ts'
import { s3ClientOf } from '../harness/storage/s3-servers.ts'
import { cloud, isDatabase } from '../harness/storage/server.ts'
import { Shop } from './shop.ts'
import { contract, doctor, refusal, rewind } from './tools.ts'
import { bucketName as Bucket, secrets } from '../harness/storage/vendor.ts'

interface Extent {
  readonly rounds: number
  readonly outageMs: number
}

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
    const env = { ENSEMBLE: shop.server.urlOf('shop', Bucket, await relay.listen()) }
    await shop.start(env)
    await shop.serving()
    const hits = { uploads: 0, restores: 0 }
    for (let round = 0; round < rounds; round += 1) {
      // The first kill follows an answer at once.
      const { length } = shop.counts
      await until('the next answer', () => shop.counts.length > length)
      await sleep((round * 3_700) % 11_000)
      if (round % 4 === 1) {
        await relay.stall('PUT')
        hits.uploads += 1
      }
      await shop.stop('SIGKILL')
      const highest = shop.highestCount
      if (round % 4 === 3) {
        await shop.start(env)
        await relay.stall('GET')
        await shop.stop('SIGKILL')
        assert.deepEqual(shop.counts, [], 'the kill came after the restore')
        hits.restores += 1
      }
      await shop.start(env)
      const found = await shop.serving()
      assert.ok(found >= highest, `the counter went from ${highest} to ${found}`)
      assert.doesNotMatch(shop.output, /CONCLAVE_RESTARTED/)
    }
    say(`${rounds} kills of all lose nothing`)
    say(`${hits.uploads} of them hit an upload, and ${hits.restores} more kills hit a restore`)
  })

const outage: ProgramOf<Extent> = ({ outageMs }, say) =>
  Shop.run(async (shop) => {
    await shop.start()
    await shop.serving()
    const thaw = shop.server.freeze()
    // For the answers that are on their way.
    await sleep(2_000)
    const { length } = shop.counts
    await sleep(outageMs)
    assert.deepEqual(shop.counts.slice(length), [], 'writes are answered without the bucket')
    assert.match(shop.output, /CONCLAVE_BACKUP_FAILED/)
    thaw()
    const thawedMs = nowMs()
    await until('the replicas write', () => shop.counts.length > length + 20, 120_000)
    const counts = shop.counts.map(({ count }) => count)
    assert.equal(new Set(counts).size, counts.length, 'the counter went back')
    say(
      `the bucket is down for ${seconds(outageMs)}: ${shop.failures.length} calls fail, and a write succeeds ${seconds(shop.counts[length]!.atMs - thawedMs)} after its return`,
    )
  })

const mistakes: ProgramOf<Extent> = (_, say) =>
  Shop.run(async (shop) => {
    const cases: [NodeJS.ProcessEnv, string][] = [
      [shop.server.wrongCredentials, refusal],
      [{ ENSEMBLE: shop.server.urlOf('shop', 'missing') }, 'missing does not exist'],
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

const programs = {
  kills,
  stops,
  outage,
  truncations,
  rewind,
  mistakes,
  contract,
  doctor,
}
const onlyForBuckets = isDatabase(cloud) ? ['truncations', 'contract'] : []
await runSuite<Extent>(programs, {
  full: { rounds: 20, outageMs: 300_000 },
  short: { rounds: 1, outageMs: 45_000 },
  usual: Object.keys(programs).filter((name) => !onlyForBuckets.includes(name)),
  sample: ['kills', 'stops', 'mistakes'],
  laneCount: 2,
})
