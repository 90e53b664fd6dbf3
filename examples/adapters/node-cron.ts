import { runCoordinator } from 'conclave/node-cron'
import { join } from 'conclave'
import cron from 'node-cron'
import { source } from './peer.ts'

const app = await join(source, '/billing')
cron.setRunCoordinator(runCoordinator(app)) // before the first task
cron.schedule('0 3 * * *', () => console.log('report'), { name: 'report', distributed: true })
