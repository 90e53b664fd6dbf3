import { runCoordinator } from 'conclave/node-cron'
import { join } from 'conclave/recipes'
import cron from 'node-cron'
import { source } from './peer.ts'

const closeOnSignals = { drain: () => cron.shutdown(5_000) } // lets running tasks end
const app = await join(source, '/billing', { closeOnSignals })
cron.setRunCoordinator(runCoordinator(app)) // before the first task
cron.schedule('0 3 * * *', () => console.log('report'), { name: 'report', distributed: true })
