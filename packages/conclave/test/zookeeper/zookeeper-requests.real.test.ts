/** Requests of ZooKeeper clients, and their replies. */
import {
  opcodes,
  readCreate2Response,
  readCreateResponse,
  readGetAclResponse,
  readGetChildrenResponse,
  readGetDataResponse,
  readMultiReadResponse,
  readMultiResponse,
  readStat,
  readWhoAmIResponse,
  wireErrors,
  writeAuthRequest,
  writeMultiReadRequest,
  writeMultiRequest,
  writePathRequest,
  writeVersionedPathRequest,
  writeWatchedPathRequest,
  xids,
} from '@conclave/zookeeper'
import { describe, expect, test } from 'vitest'
import { WireClient, type Reply } from './wire-client.ts'
import {
  bytes,
  create,
  exists,
  get,
  open31,
  remove,
  served,
  set,
  textOf,
  sync,
} from './wire-requests.ts'

describe('requests', () => {
  test('ZooKeeper clients and embedded sessions share one tree', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    const session = await peer.session()

    expect(readCreateResponse((await create(client, '/a', { data: null })).body)).toBe('/a')
    const sequential = await create(client, '/a/s-', { flags: 2 }, opcodes.create2)
    const { path, stat } = readCreate2Response(sequential.body)
    expect([path, stat.dataLength, stat.czxid]).toEqual(['/a/s-0000000000', 1, sequential.zxid])
    expect(await session.children('/a')).toEqual(['s-0000000000'])

    await session.set('/a', 'from inside')
    const reading = readGetDataResponse((await get(client, '/a')).body)
    expect([textOf(reading.data), reading.stat.version]).toEqual(['from inside', 1])
    const names = await client.ask(opcodes.getChildren, (writer) =>
      writeWatchedPathRequest(writer, { path: '/', watch: false }),
    )
    expect([...(readGetChildrenResponse(names.body) ?? [])].sort()).toEqual(['a', 'zookeeper'])
  })

  test('a list of many children is as they are now', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    const session = await peer.session()
    await session.create('/group', '')
    for (let index = 0; index < 20; index += 1) await session.create(`/group/${index}`, '')
    const list = async (opcode: number): Promise<readonly (string | null)[]> => {
      const { body } = await client.ask(opcode, (writer) =>
        writeWatchedPathRequest(writer, { path: '/group', watch: false }),
      )
      const names = readGetChildrenResponse(body) ?? []
      if (opcode === opcodes.getChildren2) {
        expect(readStat(body).numChildren).toBe(names.length)
      }
      return [...names].sort()
    }
    const changes = [
      () => session.delete('/group/7'),
      () => session.create('/group/7', 'again'),
      () => session.set('/group', 'other data'),
      () => session.create('/group/new', ''),
      async () => {
        await session.delete('/group', { recursive: true })
        await session.create('/group/1/2', '', { parents: true })
      },
    ]
    for (const change of changes) {
      for (const opcode of [opcodes.getChildren, opcodes.getChildren2]) {
        expect(await list(opcode)).toEqual(await session.children('/group'))
      }
      await change()
    }
    expect(await list(opcodes.getChildren)).toEqual(['1'])
  })

  test('null and empty data differ', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/null', { data: null })
    await create(client, '/empty', { data: new Uint8Array() })

    expect(readGetDataResponse((await get(client, '/null')).body).data).toBeNull()
    expect(readGetDataResponse((await get(client, '/empty')).body).data).toEqual(new Uint8Array())
    await set(client, '/empty', null)
    expect(readGetDataResponse((await get(client, '/empty')).body).data).toBeNull()
  })

  test('C5, C6: a read sees every request before it, and none after it', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a')
    const reads: Promise<Reply>[] = []
    for (let value = 0; value < 50; value += 1) {
      void set(client, '/a', String(value))
      reads.push(get(client, '/a'))
      if (value % 7 === 0) void sync(client)
    }

    const replies = await Promise.all(reads)
    const values = replies.map(({ body }) => textOf(readGetDataResponse(body).data))
    expect(values).toEqual(Array.from({ length: 50 }, (_, value) => String(value)))
    const xids = client.log.map(Number)
    expect(xids).toEqual([...xids].sort((a, b) => a - b))
    const zxids = replies.map(({ zxid }) => zxid)
    expect(zxids).toEqual([...zxids].sort((a, b) => a - b))
  })

  test('refused requests have the error codes of ZooKeeper', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a')
    await create(client, '/a/b')
    await create(client, '/e', { flags: 1 })
    const errors = await Promise.all([
      create(client, '/a'),
      create(client, '/x/y'),
      create(client, '/e/child'),
      create(client, '/flags', { flags: 77 }),
      create(client, '/acl', { acl: null }),
      create(client, '/acl', { acl: [{ permissions: 31, scheme: 'nobody', id: 'x' }] }),
      set(client, '/a', 'y', 9),
      set(client, '/none', 'y'),
      remove(client, '/a'),
      remove(client, '/zookeeper'),
      get(client, 'no path'),
      exists(client, '/none'),
      exists(client, ''),
    ])

    expect(errors.map(({ error }) => error)).toEqual([
      wireErrors.nodeExists,
      wireErrors.noNode,
      wireErrors.noChildrenForEphemerals,
      wireErrors.badArguments,
      wireErrors.invalidAcl,
      wireErrors.invalidAcl,
      wireErrors.badVersion,
      wireErrors.noNode,
      wireErrors.notEmpty,
      wireErrors.badArguments,
      wireErrors.noNode,
      wireErrors.noNode,
      wireErrors.ok,
    ])
  })

  test('an id in an ACL may be UTF-8 or the encoding of Java; any other one is refused', async () => {
    const { peer, port } = await served()
    const { client } = await WireClient.open(port)
    const guarded = (path: string, id: Buffer) =>
      client.ask(opcodes.create, (writer) => {
        writer.string(path)
        writer.buffer(null)
        writer.int(1)
        writer.int(31)
        writer.string('digest')
        writer.buffer(id)
        writer.int(0)
      })
    const half = [0xed, 0xa0, 0xbd]
    const java = Buffer.from([...half, 0xed, 0xba, 0x80, ...Buffer.from(':h')])

    expect((await guarded('/utf8', Buffer.from('\ufeff🚀:h'))).error).toBe(wireErrors.ok)
    expect((await guarded('/java', java)).error).toBe(wireErrors.ok)
    for (const wrong of [half, [0xfc], [0xe2, 0x82]]) {
      const id = Buffer.from([...wrong, ...Buffer.from(':h')])
      expect((await guarded('/wrong', id)).error).toBe(wireErrors.invalidAcl)
    }
    const session = await peer.session({ superuser: true })
    expect((await session.getAcl('/utf8')).acl[0]?.id).toBe('\ufeff🚀:h')
    expect((await session.getAcl('/java')).acl[0]?.id).toBe('🚀:h')
  })

  test('a multi is applied completely or not at all, and has a result for each part', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    const made = { path: '/m', data: null, acl: open31, flags: 0 }
    const done = await client.ask(opcodes.multi, (writer) =>
      writeMultiRequest(writer, [
        { opcode: opcodes.create2, request: made },
        { opcode: opcodes.create, request: { ...made, path: '/m/n' } },
        { opcode: opcodes.setData, request: { path: '/m', data: bytes('y'), version: 0 } },
        { opcode: opcodes.delete, request: { path: '/m/n', version: 0 } },
        { opcode: opcodes.check, request: { path: '/m', version: 1 } },
      ]),
    )
    const results = readMultiResponse(done.body)
    expect(results.map(({ opcode }) => opcode)).toEqual([15, 1, 5, 2, 13])
    expect(results[2]).toMatchObject({ stat: { version: 1, mzxid: done.zxid } })

    const failed = await client.ask(opcodes.multi, (writer) =>
      writeMultiRequest(writer, [
        { opcode: opcodes.create, request: { ...made, path: '/z' } },
        { opcode: opcodes.check, request: { path: '/m', version: 7 } },
        { opcode: opcodes.delete, request: { path: '/m', version: -1 } },
      ]),
    )
    expect(failed.error).toBe(0)
    expect(readMultiResponse(failed.body)).toEqual([
      { opcode: -1, error: 0 },
      { opcode: -1, error: wireErrors.badVersion },
      { opcode: -1, error: wireErrors.runtimeInconsistency },
    ])
    expect((await exists(client, '/z')).error).toBe(wireErrors.noNode)

    const empty = await client.ask(opcodes.multi, (writer) => writeMultiRequest(writer, []))
    expect([empty.error, readMultiResponse(empty.body)]).toEqual([0, []])
  })

  test('each part of a multiRead has its own result', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    await create(client, '/a')
    const { body } = await client.ask(opcodes.multiRead, (writer) =>
      writeMultiReadRequest(writer, [
        { opcode: opcodes.getData, request: { path: '/a', watch: false } },
        { opcode: opcodes.getChildren, request: { path: '/none', watch: false } },
        { opcode: opcodes.getChildren, request: { path: '/a', watch: false } },
      ]),
    )

    expect(readMultiReadResponse(body)).toMatchObject([
      { opcode: opcodes.getData, stat: { dataLength: 1 } },
      { opcode: -1, error: wireErrors.noNode },
      { opcode: opcodes.getChildren, names: [] },
    ])
  })

  test('a request that cannot be parsed is refused in order, and the connection stays open', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    const pending = [
      create(client, '/a'),
      client.ask(opcodes.setData, (writer) => writer.int(7)),
      client.ask(opcodes.getData, (writer) => {
        writer.string(null)
        writer.bool(false)
      }),
      get(client, '/a'),
    ]

    expect((await Promise.all(pending)).map(({ error }) => error)).toEqual([0, -5, -5, 0])
    expect(client.log).toEqual(['1', '2 -5', '3 -5', '4'])
  })

  test.each([
    ['unknown', 77],
    ['notification', opcodes.notification],
    ['check, outside of a multi,', opcodes.check],
    ['deleteContainer, which only the leader uses,', opcodes.deleteContainer],
  ])('the opcode %s is refused, and the connection is closed', async (_what, opcode) => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    const reply = await client.ask(opcode, (writer) =>
      writeVersionedPathRequest(writer, { path: '/', version: 0 }),
    )
    await client.closed

    expect(reply.error).toBe(wireErrors.unimplemented)
  })
})

describe('access', () => {
  test('a proved digest gives access until the connection ends', async () => {
    const { port } = await served()
    const { client, response } = await WireClient.open(port)
    const proof = { type: 0, scheme: 'digest', proof: bytes('u:p') }
    const proved = await client.ask(opcodes.auth, (w) => writeAuthRequest(w, proof), xids.auth)
    expect(proved).toMatchObject({ error: 0, zxid: 0 })
    await create(client, '/mine', { acl: [{ permissions: 31, scheme: 'auth', id: '' }] })
    expect((await get(client, '/mine')).error).toBe(0)
    const who = await client.ask(opcodes.whoAmI)
    expect(readWhoAmIResponse(who.body)).toEqual([
      { scheme: 'ip', user: '127.0.0.1' },
      { scheme: 'digest', user: 'u' },
    ])
    const acl = await client.ask(opcodes.getAcl, (w) => writePathRequest(w, { path: '/mine' }))
    expect(readGetAclResponse(acl.body).acl).toEqual([
      { permissions: 31, scheme: 'digest', id: 'u:Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ=' },
    ])

    const { sessionId, password } = response
    const again = await WireClient.open(port, { sessionId, password: password!, readOnly: false })
    expect((await get(again.client, '/mine')).error).toBe(wireErrors.noAuth)
  })

  test.each([
    ['super', 'super:lK75jTNcA+U9vtVEw5vB51mj/w4='],
    ['admin', 'admin:fvr2cB/fjGeAiX8g1aGhUm3ZICk='],
  ])('only the password for superDigest gives %s access to everything', async (name, digest) => {
    const { port } = await served({ superDigest: digest })
    const { client: owner } = await WireClient.open(port)
    await create(owner, '/closed', { acl: [{ permissions: 31, scheme: 'digest', id: 'u:h' }] })
    const reads = async (password: string): Promise<number> => {
      const { client } = await WireClient.open(port)
      const proof = { type: 0, scheme: 'digest', proof: bytes(`${name}:${password}`) }
      await client.ask(opcodes.auth, (w) => writeAuthRequest(w, proof), xids.auth)
      return (await get(client, '/closed')).error
    }

    expect([await reads('guess'), await reads('secret')]).toEqual([wireErrors.noAuth, 0])
  })

  test('a proof with an unknown scheme is refused, and the connection is closed', async () => {
    const { port } = await served()
    const { client } = await WireClient.open(port)
    const proof = { type: 0, scheme: 'magic', proof: bytes('u:p') }
    const reply = await client.ask(opcodes.auth, (w) => writeAuthRequest(w, proof), xids.auth)
    await client.closed

    expect(reply.error).toBe(wireErrors.authFailed)
  })
})
