package main

import "github.com/anishathalye/porcupine"

// event is a change that the watchers saw. Value is nil for a deletion.
type event struct {
	Revision int64 `json:"revision"`
	Value    *int  `json:"value"`
}

// watchedObject is an object, and how far its watch has got.
type watchedObject struct {
	object
	SeenEvents int
	// WatchEnded frees later writes from having an event. Only those with an unknown outcome come so late.
	WatchEnded bool
}

// modelOf specifies a ConfigMap in Kubernetes whose changes are exactly the events of the history's
// operation "watch", in their order.
func modelOf(history []porcupine.Operation) porcupine.Model {
	var events []event
	for _, operation := range history {
		events = append(events, operation.Output.(answer).Events...)
	}
	return porcupine.Model{
		Init: func() any { return watchedObject{} },
		Step: func(state, input, output any) (bool, any) {
			return watchedStep(state.(watchedObject), events, input.(request), output.(answer))
		},
		DescribeOperation: func(input, output any) string {
			return describe(input.(request), output.(answer))
		},
	}
}

func watchedStep(state watchedObject, events []event, request request, answer answer) (bool, watchedObject) {
	if request.Verb == "watch" {
		state.WatchEnded = true
		return state.SeenEvents == len(events), state
	}
	_, wouldWrite := apply(state.object, request)
	legal, after := step(state.object, request, answer)
	state.object = after
	if !legal || state.WatchEnded || !wouldWrite || (answer.Outcome != "done" && answer.Outcome != "unknown") {
		return legal, state
	}
	if state.SeenEvents == len(events) {
		return false, state
	}
	next := events[state.SeenEvents]
	state.SeenEvents++
	if next.Value == nil {
		return !after.Exists, state
	}
	state.object, legal = observe(after, versionOf(next))
	return legal, state
}

func versionOf(change event) answer {
	return answer{Value: *change.Value, Revision: change.Revision}
}
