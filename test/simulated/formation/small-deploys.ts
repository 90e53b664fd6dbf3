/** Deploys of a service with one or two replicas. Each moves the only vote, or one that the quorum needs. */
import type { World } from './world.ts'

export async function smallDeploys(world: World): Promise<'settled'> {
  const { random } = world
  const [count, voters] = [world.pick([1, 1, 2]), world.pick([1, 3])]
  await world.addMany(count, { voters, bootstrap: count })
  await world.settle(voters)
  for (let deploys = random.integer(3, 6); deploys > 0; deploys -= 1) {
    const old = world.shuffled(world.running).slice(0, random.integer(1, count))
    const added = await world.addMany(old.length, { voters, bootstrap: false })
    await world.until('newcomers are ready', () => added.every((one) => one.isReady))
    await world.advance(random.integer(0, 1) * random.integer(0, 2_000))
    await Promise.all(old.map((one) => world.close(one).then(() => world.lose(one))))
    await world.until('a leader after the deploy', () => world.running.every((one) => one.isReady))
  }
  await world.settle(voters)
  return 'settled'
}
