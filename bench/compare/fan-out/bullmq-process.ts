/** A service whose fan-outs are flows of BullMQ. A flow is added whole, so its parent runs only after the children. */
import { FlowProducer, QueueEvents, Worker } from 'bullmq'
import { childrenOf, sumOf, type Child } from './children.ts'
import { serveFanOuts } from './fan-out-process.ts'

serveFanOuts((connection: { readonly host: string; readonly port: number }) =>
  Promise.resolve(async (name, slots) => {
    const [parents, children] = [`${name}-parents`, `${name}-children`]
    const flows = new FlowProducer({ connection })
    const events = new QueueEvents(parents, { connection })
    const clients = [
      flows,
      events,
      new Worker<Child>(children, ({ data }) => Promise.resolve(data.number), {
        connection,
        concurrency: slots,
      }),
      new Worker(
        parents,
        async (job) => sumOf(Object.values(await job.getChildrenValues<number>())),
        {
          connection,
        },
      ),
    ]
    for (const one of clients) await one.waitUntilReady()
    return {
      async run(count) {
        const { job } = await flows.add({
          name: 'parent',
          queueName: parents,
          children: childrenOf(count).map((data) => ({
            name: 'child',
            queueName: children,
            data,
            opts: { removeOnComplete: true },
          })),
        })
        return (await job.waitUntilFinished(events)) as number
      },
      close: () => Promise.all(clients.map((one) => one.close())),
    }
  }),
)
