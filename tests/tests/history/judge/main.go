// Judge reads a history of ConfigMaps from its input and says whether every one of them is linearizable. It
// fails when one is not, with the end of the longest way that explains the answers and what cannot follow it,
// and draws the whole of it as a page into the file that its argument names.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// patience bounds the search. Histories of some hundred operations take milliseconds.
const searchTimeout = 60 * time.Second

// shown is how many operations before the contradiction are printed.
const contextOperations = 8

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(reportPath string) error {
	history, err := readHistory(os.Stdin)
	if err != nil {
		return err
	}
	for _, part := range partitionByName(history) {
		result, info := porcupine.CheckOperationsVerbose(model, part, searchTimeout)
		if result == porcupine.Ok {
			continue
		}
		name := part[0].Input.(request).Name
		if err := porcupine.VisualizePath(model, info, reportPath); err != nil {
			return err
		}
		return fmt.Errorf("the history of %s is %s: see %s\n%s", name, verdict(result), reportPath, contradiction(part, info))
	}
	return nil
}

func verdict(result porcupine.CheckResult) string {
	if result == porcupine.Unknown {
		return fmt.Sprintf("not judged within %s", searchTimeout)
	}
	return "not linearizable"
}

// contradiction prints the end of the longest order that explains the answers, and the earliest operations that
// are not in it.
func contradiction(part []porcupine.Operation, info porcupine.LinearizationInfo) string {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	explained := map[int]bool{}
	text := "explained up to:\n"
	for position, index := range longest {
		explained[index] = true
		if position+contextOperations >= len(longest) {
			text += formatOperation(part[index])
		}
	}
	text += "but not then:\n"
	remaining := contextOperations
	for index, operation := range part {
		if !explained[index] && remaining > 0 {
			text += formatOperation(operation)
			remaining--
		}
	}
	return text
}

func formatOperation(operation porcupine.Operation) string {
	return fmt.Sprintf("  client %d: %s\n", operation.ClientId, describe(operation.Input.(request), operation.Output.(answer)))
}
