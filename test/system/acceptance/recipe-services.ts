/** Three services with peers that use recipes, from the installed package, as separate processes. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ensemble, type Member } from '../../support/processes/ensemble.ts'
import { installedProgram } from '../../support/processes/installed-program.ts'
import { nodeCommand } from '../../support/processes/service-process.ts'
import type {
  OwnershipLine,
  RecipeNotice,
  RecipeRequest,
  RecipeServiceOptions,
} from './recipes-process.ts'

interface RecipeState {
  /** The name of the present process. Each start has another one. */
  name: string
  startCount: number
  /** When sessions of members have ended, as this service has seen it. */
  readonly memberEndsMs: number[]
}

/** `start` resolves when it has joined the others. */
type RecipeService = Member<RecipeRequest, RecipeState>

export interface RecipeServices {
  /** The services with peers. */
  readonly hosts: readonly RecipeService[]
  /** A service without a peer, which is not started yet. */
  readonly client: RecipeService
  /** Returns everything that the services have noted, in its order. */
  lines(): OwnershipLine[]
  end(): Promise<void>
}

/** Starts the three services with peers. Resolves when they have joined each other. */
export async function startRecipeServices(): Promise<RecipeServices> {
  const program = await installedProgram('test/system/acceptance/recipes-process.ts')
  const ensemble = await Ensemble.create<RecipeRequest, RecipeState>({
    parent: process.env['ACCEPTANCE_DIR'],
    stateOf: () => ({ name: '', startCount: 0, memberEndsMs: [] }),
    launch({ id, options, clientPort, state }) {
      const isHost = id <= hosts.length
      state.startCount += 1
      state.name = `${isHost ? `host-${id}` : 'client'}.${state.startCount}`
      const source = isHost ? { ...options, zookeeper: { port: clientPort } } : `zk://${servers}`
      const all: RecipeServiceOptions = { name: state.name, file, source }
      return {
        command: nodeCommand(program, JSON.stringify(all)),
        onNotice(notice: RecipeNotice) {
          if (notice.type === 'member-left') state.memberEndsMs.push(notice.atMs)
        },
      }
    },
    started: (service) => service.process.nextNotice(),
  })
  const hosts: readonly RecipeService[] = ensemble.members
  const servers: string = ensemble.servers
  const file: string = join(ensemble.directory, 'ownerships')
  writeFileSync(file, '')
  const [client] = await ensemble.add()
  await Promise.all(hosts.map((host) => host.start()))
  return {
    hosts,
    client: client!,
    lines() {
      const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1)
      return lines.map((line) => JSON.parse(line) as OwnershipLine)
    },
    end: () => ensemble.end(),
  }
}
