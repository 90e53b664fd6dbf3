/** Runs examples/queue-service.ts in three processes. Exits with 1 if a check fails. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { Ensemble, type Member } from '../../support/processes/ensemble.ts'
import { bundled } from '../../support/processes/one-file.ts'
import { until } from '../../support/processes/waiting.ts'

const deadlineMs = 120_000
const secret = randomBytes(32).toString('hex')
const program = await bundled('examples/queue-service.ts')
const replicas = await Ensemble.start({
  launch: ({ dir, clientPort, options }) => ({
    command: [process.execPath, program],
    channel: 'text',
    env: {
      ...process.env,
      DIR: dir,
      PORT: String(clientPort),
      ENSEMBLE: `${options.ensemble.map(({ host, port }) => `${host}:${port}`).join()}?volumes=true`,
      SECRET: secret,
      COOKIE_SECRET: secret,
      FOLLOW_UP_MS: '1000',
    },
  }),
})
const { members } = replicas

function urlOf({ clientPort }: Member, path: string): string {
  return `http://127.0.0.1:${clientPort}${path}`
}

function order(id: number, item: string, cookie = ''): Promise<Response> {
  return fetch(urlOf(replicas.member(id), `/orders/${item}`), {
    method: 'POST',
    headers: { cookie },
  })
}

/** Subscribes to the events of a replica as soon as it serves. `text` grows with them. */
async function listen(member: Member): Promise<{ text: string }> {
  const received = { text: '' }
  const subscribe = async (): Promise<boolean> => {
    const response = await fetch(urlOf(member, '/events')).catch(() => undefined)
    if (response?.ok !== true) return false
    const sink = new WritableStream<string>({ write: (part) => void (received.text += part) })
    response.body
      ?.pipeThrough(new TextDecoderStream())
      .pipeTo(sink)
      .catch(() => undefined)
    return true
  }
  await until(`replica ${member.id} serves`, subscribe, deadlineMs)
  return received
}

async function expectMails(
  streams: readonly { text: string }[],
  items: readonly string[],
): Promise<void> {
  const wanted = items.flatMap((item) => [`"confirmation ${item}"`, `"follow-up ${item}"`])
  const hasAll = (): boolean =>
    streams.every(({ text }) => wanted.every((one) => text.includes(one)))
  await until(`the mails for ${items.join(', ')} are broadcast`, hasAll, deadlineMs)
}

try {
  const streams = await Promise.all(members.map(listen))
  const cookie = (await order(1, 'tea')).headers.get('set-cookie')?.split(';')[0]
  await (await order(2, 'milk', cookie)).text()
  assert.deepEqual(await (await order(3, 'jam', cookie)).json(), ['tea', 'milk', 'jam'])
  console.log('ok: a session is the same in all replicas')

  await expectMails(streams, ['tea', 'milk', 'jam'])
  console.log('ok: queued and delayed mails are sent, and all replicas broadcast them')

  const rivals = await Promise.all(members.map(({ id }) => order(id, 'cake')))
  assert.deepEqual(
    rivals.map(({ status }) => status),
    [200, 200, 200],
  )
  console.log('ok: orders of one item in all replicas get its lock')

  const isLimitShared = async (): Promise<boolean> => {
    const remaining = async (id: number): Promise<number> =>
      Number((await order(id, 'salt')).headers.get('x-ratelimit-remaining'))
    const before = await remaining(2)
    await remaining(3)
    return before - (await remaining(2)) > 1
  }
  await until('a request at one replica counts at another', isLimitShared, deadlineMs)
  console.log('ok: the rate limit is shared')

  await (await order(1, 'rice', cookie)).text()
  assert.equal(await replicas.member(1).close(), 'SIGTERM')
  await expectMails(streams.slice(1), ['rice'])
  console.log('ok: the work of a replica that stops continues in the others')

  for (const member of replicas.up) assert.equal(await member.close(), 'SIGTERM')
  const mails = members.flatMap((member) => member.process.text.match(/^mail: .*/gm) ?? [])
  assert.deepEqual(mails, [...new Set(mails)])
  console.log(
    `ok: all replicas end by the signal, and none of ${mails.length} mails was sent twice`,
  )
} catch (error) {
  for (const member of members) console.log(`replica ${member.id}:\n${member.process.text}`)
  throw error
} finally {
  await replicas.end()
}
