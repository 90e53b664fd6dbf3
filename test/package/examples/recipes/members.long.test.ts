/** The examples of docs/recipes/members.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('members shows addresses, discover picks one, changes reports a leave', async () => {
  await using group = await ensemble()
  const source = group.peer(1)
  const lines: string[] = []
  const log = (line: string): void => void lines.push(line)
  const app = await join(source, '/shop', {
    id: 'web-1',
    member: { address: 'http://10.0.0.7:8080', version: '1.4.0' },
  })
  const other = await join(group.peer(2), '/shop', { id: 'web-2' })
  await group.advance(100)

  for (const { name, address } of await app.members()) log(`${name}: ${address}`)
  expect(lines).toEqual(['web-1: http://10.0.0.7:8080', 'web-2: undefined'])

  const discovery = await app.discover()
  const target = discovery.pick()
  expect(target?.address).toBe('http://10.0.0.7:8080')

  const closing = other.close()
  for await (const { type, member } of app.memberChanges()) {
    log(`${type} ${member.name}`)
    if (type === 'left') break
  }
  await closing
  expect(lines.at(-1)).toBe('left web-2')
})
