# Sources of stead-plan; the program itself is made in bin/.
