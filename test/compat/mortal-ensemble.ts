/** Three peers as separate processes, whose leader can be killed again and again. */
import { EnsembleOfServices } from '../system/acceptance/ensemble-of-services.ts'
import { sleep } from '../support/processes/waiting.ts'

export interface MortalEnsemble {
  /** The connection string for clients: `host:port,host:port,…`. */
  readonly servers: string
  /** Kills the leader and starts it again, this many times. Resolves when all peers are ready. */
  killLeaders(count: number): Promise<void>
  close(): Promise<void>
}

/** The time between two kills, unless the killed peer needs longer to start. */
export const killEveryMs = 5_000
const downMs = 500

/** Starts the peers. Resolves once they are ready. */
export async function mortalEnsemble(): Promise<MortalEnsemble> {
  const ensemble = await EnsembleOfServices.found({
    optionsOf: ({ clientPort }) => ({
      zookeeper: { port: clientPort },
      timing: { silentPeerMs: 1_000 },
    }),
  })
  return {
    servers: ensemble.launcher.servers,
    async killLeaders(count) {
      for (let killed = 0; killed < count; killed += 1) {
        const leader = await ensemble.leader()
        await leader.kill()
        await Promise.all([sleep(killEveryMs), sleep(downMs).then(() => leader.start())])
      }
      await ensemble.ready(ensemble.services)
    },
    close: () => ensemble.end(),
  }
}
