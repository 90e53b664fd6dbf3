/** Finds the end of a session among the deliveries (replies and events) that the core emits for it in one step. */
import type { Delivery } from '@conclave/core/internal'

/** Returns the delivery that ends the session. It need not be the last: calls that come too late fail after it. */
export function endingIn(
  items: readonly Delivery[],
): (Delivery & { readonly type: 'ended' }) | undefined {
  return items.find((item) => item.type === 'ended')
}
