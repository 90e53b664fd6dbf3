/** Kinds of partitions: which directions between peers are blocked. */
import type { PeerId } from '@conclave/core/internal'
import type { Random } from '@conclave/sim'

/** Draws a partition of a kind that has revealed bugs in consensus protocols. */
export function drawWays(random: Random, peers: readonly PeerId[]): BlockedWays {
  const order = shuffled(random, peers)
  switch (random.pick(['halves', 'halves', 'one-way', 'bridge', 'ring', 'pair'] as const)) {
    case 'halves':
      return ways(peers, sidesOf(random, peers))
    case 'one-way': {
      const sides = sidesOf(random, peers)
      return ways(peers, sides).filter(([from]) => sides(from) === 0)
    }
    case 'bridge': {
      // One peer is connected to all others. They form two halves that cannot reach each other.
      const sides = (peer: PeerId): number => {
        const place = order.indexOf(peer)
        return place === 0 ? -1 : place % 2
      }
      return ways(peers, sides).filter(([from, to]) => sides(from) >= 0 && sides(to) >= 0)
    }
    case 'ring':
      // Each peer is connected only to its two neighbours, so each sees a different majority.
      return ways(peers, (peer) => peer).filter(([from, to]) => {
        const apart = Math.abs(order.indexOf(from) - order.indexOf(to))
        return apart !== 1 && apart !== order.length - 1
      })
    case 'pair': {
      const [from, to] = order as [PeerId, PeerId, ...PeerId[]]
      return random.chance(0.5)
        ? [[from, to]]
        : [
            [from, to],
            [to, from],
          ]
    }
  }
}

/** Returns the directions between peers on different sides. */
function ways(peers: readonly PeerId[], sideOf: (peer: PeerId) => number): BlockedWays {
  return peers.flatMap((from) =>
    peers.filter((to) => sideOf(from) !== sideOf(to)).map((to) => [from, to] as const),
  )
}

function sidesOf(random: Random, peers: readonly PeerId[]): (peer: PeerId) => number {
  const side = new Set(peers.filter(() => random.chance(0.5)))
  return (peer) => (side.has(peer) ? 0 : 1)
}

/** Returns the list in a random order. */
export function shuffled<T>(random: Random, list: readonly T[]): readonly T[] {
  const order = [...list]
  for (let at = order.length - 1; at > 0; at -= 1) {
    const other = random.integer(0, at)
    const moved = order[at] as T
    order[at] = order[other] as T
    order[other] = moved
  }
  return order
}

/** The directions that a partition blocks: pairs of sender and receiver. */
export type BlockedWays = readonly (readonly [from: PeerId, to: PeerId])[]
