/** The adapters of web frameworks as replicas with discovery. */
import { NestFactory } from '@nestjs/core'
import { conclave } from '@conclave/adapters/fastify'
import { ConclaveModule } from '@conclave/adapters/nest'
import { App } from 'conclave/recipes'
import { fastify } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { thread, timing } from '../../conclave/test/workspace.ts'
import { patience, Replicas } from '../../conclave/test/discovery/replicas.ts'

test('applications of Fastify and NestJS form an ensemble, and leave it at their shutdown', async () => {
  const replicas = new Replicas({ thread, timing })
  const [first, second] = await Promise.all([replicas.next(), replicas.next()])
  const server = fastify()
  onTestFinished(() => server.close())
  await server.register(conclave, { path: '/billing', peer: first })
  const root = ConclaveModule.forRoot({ path: '/billing', peer: second })
  const quiet = { logger: false, abortOnError: false } as const
  // NestJS declares its options as a class, and takes any object.
  const nest = await NestFactory.createApplicationContext(root, quiet)
  onTestFinished(() => nest.close())
  const [staying] = await replicas.add(1)
  expect(await server.conclave.lock('invoice', () => 'fastify')).toBe('fastify')
  expect(await nest.get(App).lock('invoice', () => 'nest')).toBe('nest')
  await replicas.add(2)

  await server.close()
  await nest.close()

  await vi.waitFor(() => {
    const { members, changes } = staying!.peer.status()
    const causes = changes.map(({ cause }) => cause).join('\n')
    expect(members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter'])
    expect(causes.match(/which leaves/g)).toHaveLength(2)
  }, patience)
})
