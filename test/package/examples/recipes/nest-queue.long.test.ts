/** The example of a worker in docs/frameworks/nestjs.md. */
import { ConclaveModule, QueueWorker } from 'conclave/nest'
import { App, type QueueJob } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, test } from 'vitest'

test('a provider sends the mails that the injected app has added', async () => {
  await using group = await ensemble({ peers: 1 })
  const sent: string[] = []
  const sendMail = async (to: string, signal: AbortSignal): Promise<void> => {
    await group.clock.sleep(100, signal)
    sent.push(to)
  }

  // import { QueueWorker } from 'conclave/nest'
  class Mailer {
    @QueueWorker('mails', { concurrency: 5 })
    async send({ data, signal }: QueueJob<string>): Promise<void> {
      await sendMail(data, signal)
    }
  }

  const options = { path: '/shop', source: group.peer(1), join: { clock: group.clock } }
  @Module({ imports: [ConclaveModule.forRoot(options)], providers: [Mailer] })
  class Root {}
  const nest = await NestFactory.createApplicationContext(Root, { logger: false })
  await nest.get(App).queue<string>('mails').add('ada@example.com')
  await group.advance(1_000)
  await nest.close()

  expect(sent).toEqual(['ada@example.com'])
})
