import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Cron, ScheduleModule } from '@nestjs/schedule'
import { ConclaveModule, Once } from 'conclave/nest'
import { source } from './peer.ts'

class Reports {
  @Cron('0 3 * * *', { name: 'report' })
  @Once()
  send(): void {
    console.log('report')
  }
}

@Module({
  imports: [ScheduleModule.forRoot(), ConclaveModule.forRoot({ path: '/billing', source })],
  providers: [Reports],
})
class Billing {}

const service = await NestFactory.createApplicationContext(Billing)
service.enableShutdownHooks()
