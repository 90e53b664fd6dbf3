/** The job of the lines `steps-…`, for either system. */

type Step = <T>(name: string, fn: () => Promise<T>) => Promise<T>

/** Saves two small results, and then calls `perform` in a third step. */
export async function threeSteps<Data>(
  step: Step,
  data: Data,
  perform: (data: Data) => Promise<void>,
): Promise<void> {
  const { chargeId } = await step('charge', () => Promise.resolve({ chargeId: 'ch_0123456789' }))
  await step('reserve', () => Promise.resolve({ chargeId, count: 1 }))
  await step('ship', () => perform(data))
}
