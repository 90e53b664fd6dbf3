/** The model of the rules by which a write is refused. The differential compares it with the core. */
import { describe, expect, test } from 'vitest'
import type { Identity, Operation, TreeRequest } from '@conclave/core/internal'
import { decide, noLimits, type ModelLimits } from '../../src/model/decide.ts'
import { TreeModel } from '../../src/model/tree-model.ts'
import { zxid } from '../pages.ts'
import { create, createRequest, session } from '../txns.ts'

/** A tree with /a at version 1, /a/b and the ephemeral /e. */
function tree(): TreeModel {
  const model = new TreeModel()
  const txns = [
    create('/a'),
    create('/a/b'),
    create('/e', 2, { ephemeralOwner: session }),
    { type: 'set', path: '/a', data: null, version: 1 } as const,
  ]
  for (const [index, txn] of txns.entries()) model.apply(txn, zxid(`1:${index + 1}`), 0)
  return model
}

/** The changes in order, or the refusal: its code or limit, the path, and the index of the operation. */
function outcomeOf(
  request: TreeRequest,
  identities: readonly Identity[] = [],
  limits: Partial<ModelLimits> = {},
): string {
  const outcome = decide(request, { session, identities }, tree(), { ...noLimits, ...limits })
  if (outcome.type === 'refuse') {
    const { code, limit, path, operation } = outcome
    return `${limit ?? code} ${path} at ${operation}`
  }
  if (outcome.type === 'close-session') return `close ${outcome.paths.join()}`
  const txns = 'txns' in outcome ? outcome.txns : [outcome]
  return txns.map(({ type, path }) => `${type} ${path}`).join(', ')
}

const set = { type: 'set', path: '/a', data: null, version: -1 } as const
const remove = { type: 'delete', path: '/a', version: -1, recursive: false } as const

describe('decide', () => {
  test.each<[string, TreeRequest, string]>([
    ['create', createRequest('/x'), 'create /x'],
    ['create without a parent', createRequest('/x/y'), 'NO_NODE /x/y at 0'],
    [
      'create with parents',
      createRequest('/x/y/z', { parents: true }),
      'create /x, create /x/y, create /x/y/z',
    ],
    ['create of a znode that exists', createRequest('/a'), 'NODE_EXISTS /a at 0'],
    [
      'create below an ephemeral znode',
      createRequest('/e/x'),
      'NO_CHILDREN_FOR_EPHEMERALS /e/x at 0',
    ],
    ['sequential create', createRequest('/a/n-', { sequential: true }), 'create /a/n-0000000001'],
    ['set', { ...set, version: 1 }, 'set /a'],
    ['set of any version', set, 'set /a'],
    ['set of another version', { ...set, version: 0 }, 'BAD_VERSION /a at 0'],
    ['set without a znode', { ...set, path: '/x', version: 0 }, 'NO_NODE /x at 0'],
    ['delete', { ...remove, path: '/e' }, 'delete /e'],
    ['delete checks the version first', { ...remove, version: 9 }, 'BAD_VERSION /a at 0'],
    ['delete of a parent', remove, 'NOT_EMPTY /a at 0'],
    ['recursive delete', { ...remove, recursive: true }, 'delete /a/b, delete /a'],
    ['close', { type: 'close-session' }, 'close /e'],
  ])('%s', (_name, request, expected) => {
    expect(outcomeOf(request)).toBe(expected)
  })

  test.each<[Partial<ModelLimits>, TreeRequest]>([
    [{ maxDataBytes: 1 }, { ...set, data: new Uint8Array(2) }],
    [{ maxPathLength: 2 }, createRequest('/xy')],
    [{ maxOperations: 0 }, { type: 'transaction', operations: [createRequest('/x')] }],
    [{ maxSessionEphemerals: 1 }, createRequest('/x', { mode: 'ephemeral' })],
    [{ maxChildren: 1 }, createRequest('/a/x')],
    [{ maxZnodes: 7 }, createRequest('/x')],
    [{ maxTreeBytes: 50 }, createRequest('/x')],
  ])('refuses a write beyond %j', (limits, request) => {
    expect(outcomeOf(request)).not.toContain('max')
    expect(outcomeOf(request, [], limits)).toContain(Object.keys(limits)[0])
  })

  test('later operations of a transaction see the changes of earlier ones', () => {
    const operations: Operation[] = [
      createRequest('/x'),
      createRequest('/x/n-', { sequential: true }),
      createRequest('/x/n-', { sequential: true }),
      { type: 'check', path: '/x', version: 0 },
      { type: 'set', path: '/x', data: null, version: 0 },
      { type: 'check', path: '/x', version: 1 },
    ]

    expect(outcomeOf({ type: 'transaction', operations })).toBe(
      'create /x, create /x/n-0000000000, create /x/n-0000000001, check /x, set /x, check /x',
    )
  })

  test('a refused transaction names its first operation that fails, and changes nothing', () => {
    const operations: Operation[] = [
      { type: 'delete', path: '/a/b', version: -1 },
      { type: 'delete', path: '/a', version: -1 },
      { type: 'check', path: '/a', version: -1 },
    ]
    const unchanged = tree()

    const outcome = decide(
      { type: 'transaction', operations },
      { session, identities: [] },
      unchanged,
    )

    expect(outcome).toMatchObject({ type: 'refuse', code: 'NO_NODE', path: '/a', operation: 2 })
    expect(unchanged.get('/a/b')).not.toBeNull()
  })

  const me: Identity = { scheme: 'digest', id: 'me:hash' }
  const mine = [{ permissions: 31, scheme: 'auth', id: '' }]

  test.each<[string, Operation]>([
    ['create below it', createRequest('/x/y')],
    ['set', { type: 'set', path: '/x', data: null, version: -1 }],
    ['check', { type: 'check', path: '/x', version: -1 }],
  ])('a list allows its owner and forbids others: %s', (_name, operation) => {
    const transaction = (acl: typeof mine): TreeRequest => {
      return { type: 'transaction', operations: [createRequest('/x', { acl }), operation] }
    }
    const others = [{ permissions: 31, scheme: 'digest', id: 'other:hash' }]

    expect(outcomeOf(transaction(mine), [me])).toMatch(/^create \/x, \w+ \/x/)
    expect(outcomeOf(transaction(others), [me])).toMatch(/^NO_AUTH \/x.* at 1$/)
  })

  test('set-acl stores the identities that `auth` stands for, and counts versions', () => {
    const request: TreeRequest = { type: 'set-acl', path: '/a', acl: mine, version: 0 }

    expect(decide(request, { session, identities: [me] }, tree())).toEqual({
      ...{ type: 'set-acl', path: '/a', aversion: 1, acl: [{ permissions: 31, ...me }] },
    })
    expect(outcomeOf({ ...request, version: 1 }, [me])).toBe('BAD_VERSION /a at 0')
    expect(outcomeOf(request, [])).toBe('INVALID_ACL /a at 0')
  })

  test('counters wrap after 32 bits, and a version is never -1', () => {
    const worn = { ...tree().get('/a')!, path: '/w', version: -2, creates: 2 ** 31 - 1 }
    const old = new TreeModel([{ ...worn, owner: 0 }])
    const asker = { session, identities: [] }

    expect(decide({ ...set, path: '/w' }, asker, old)).toMatchObject({ version: 0 })
    expect(decide(createRequest('/w/x'), asker, old)).toMatchObject({
      parentCreateCount: -(2 ** 31),
    })
  })
})
