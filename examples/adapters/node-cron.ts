import { runCoordinator } from 'conclave/node-cron'
import { join } from 'conclave/recipes'
import cron from 'node-cron'
import { source } from './peer.ts'

const app = await join(source, '/billing', { closeOnSignals: true })
cron.setRunCoordinator(runCoordinator(app)) // before the first task
cron.schedule('0 3 * * *', () => console.log('report'), { name: 'report', distributed: true })

// With listeners of its own, the process lasts until the running tasks have ended.
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => void cron.shutdown(5_000))
