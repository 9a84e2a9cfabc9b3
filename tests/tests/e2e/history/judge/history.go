package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"

	"github.com/anishathalye/porcupine"
)

// request is the input of an operation.
type request struct {
	Name string `json:"name"`
	// Verb is get, dry-run, create, put, patch, delete or watch.
	Verb  string `json:"verb"`
	Value int    `json:"value"`
	// AtRevision is the resourceVersion that a put carries.
	AtRevision int64 `json:"at_revision"`
}

// answer is the result of an operation.
type answer struct {
	// Outcome is done, missing, exists, conflict or unknown.
	Outcome string `json:"outcome"`
	// Value and Revision describe the returned object. Both are 0 for a delete over REST.
	Value    int   `json:"value"`
	Revision int64 `json:"revision"`
	// Events is all that a watch saw.
	Events []event `json:"events"`
}

// operation is one line of a history.
type operation struct {
	Client  int     `json:"client"`
	Request request `json:"request"`
	Answer  answer  `json:"answer"`
	// Times are in nanoseconds since the history began.
	CallNs   int64 `json:"call_ns"`
	ReturnNs int64 `json:"return_ns"`
}

// readHistory reads operations, one JSON object each.
func readHistory(input io.Reader) ([]porcupine.Operation, error) {
	var history []porcupine.Operation
	for decoder := json.NewDecoder(input); ; {
		var decoded operation
		if err := decoder.Decode(&decoded); err == io.EOF {
			return history, nil
		} else if err != nil {
			return nil, fmt.Errorf("operation %d: %w", len(history)+1, err)
		}
		if decoded.Answer.Outcome == "unknown" {
			// It may take effect at any time after its call. Never is equivalent to after all others.
			decoded.ReturnNs = math.MaxInt64
		}
		history = append(history, porcupine.Operation{
			ClientId: decoded.Client,
			Input:    decoded.Request,
			Call:     decoded.CallNs,
			Output:   decoded.Answer,
			Return:   decoded.ReturnNs,
		})
	}
}

// partitionByName splits a history into one per object.
func partitionByName(history []porcupine.Operation) [][]porcupine.Operation {
	positions := map[string]int{}
	var parts [][]porcupine.Operation
	for _, operation := range history {
		name := operation.Input.(request).Name
		position, known := positions[name]
		if !known {
			position = len(parts)
			positions[name] = position
			parts = append(parts, nil)
		}
		parts[position] = append(parts[position], operation)
	}
	return parts
}

// describe formats an operation as one line.
func describe(request request, answer answer) string {
	text := request.Verb
	switch request.Verb {
	case "create", "patch":
		text += fmt.Sprintf(" %d", request.Value)
	case "put":
		text += fmt.Sprintf(" %d at revision %d", request.Value, request.AtRevision)
	}
	text += ": " + answer.Outcome
	if answer.Outcome == "done" {
		text += fmt.Sprintf(", %d at revision %d", answer.Value, answer.Revision)
	}
	return text
}
