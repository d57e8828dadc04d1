# Sources of stead-runner; the program itself is made in bin/.
